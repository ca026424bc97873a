using System.Buffers;
using System.Text;
using System.Text.Unicode;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>
/// Command-line arguments as the bytes the shell passed. The runtime decodes argv as UTF-8 and turns every other byte into
/// U+FFFD, which would silently name another key; so arguments it mangled are read again from /proc/self/cmdline. Inside,
/// an argument is a string in which a byte that is not part of valid UTF-8 stands as the lone surrogate U+DC00 + byte
/// (the mapping of Python's PEP 383): every byte sequence has exactly one such string, and back.
/// </summary>
internal static class RawArguments
{
    private const char Replacement = '\uFFFD';
    private const char EscapeBase = '\uDC00';

    /// <summary>Begins every argument that came after `--`. No escaped byte is this character, since bytes below 0x80 are never escaped.</summary>
    private const char DashesMark = EscapeBase;

    /// <summary>Begins other arguments that the library must take as they are.</summary>
    private const char LiteralMark = (char)(EscapeBase + 1);

    /// <summary>
    /// Restores the bytes of the arguments from the process's command line. <paramref name="readCommandLine"/> is called only if one was mangled.
    /// </summary>
    public static string[] Restore(string[] arguments, Func<byte[]> readCommandLine)
    {
        if (!Array.Exists(arguments, a => a.Contains(Replacement))) return arguments;
        var raw = Split(readCommandLine());
        if (raw.Count < arguments.Length) return arguments;
        raw.RemoveRange(0, raw.Count - arguments.Length);
        for (var i = 0; i < arguments.Length; i++)
        {
            // Another tail than ours: the caller is not the process's entry point. How many U+FFFD stand for
            // an invalid sequence differs between the runtime's decoders, so a mangled argument is not compared.
            var isMangled = arguments[i].Contains(Replacement) && !Utf8.IsValid(raw[i]);
            if (!isMangled && Encoding.UTF8.GetString(raw[i]) != arguments[i]) return arguments;
        }

        return [.. raw.Select(bytes => Decode(bytes))];
    }

    /// <summary>
    /// Marks the arguments after the first `--` as literals, and drops the `--`. It also marks the words true and false before it. The library would take one
    /// after a flag for the value of that flag, so that `delete k --strong false` would delete one key with a fast write.
    /// </summary>
    public static string[] MarkLiterals(string[] arguments)
    {
        var end = Array.IndexOf(arguments, "--");
        var before = end < 0 ? arguments : arguments[..end];
        var behind = end < 0 ? [] : arguments[(end + 1)..];
        return [.. before.Select(a => bool.TryParse(a, out _) ? Marked(a) : a), .. behind.Select(a => DashesMark + a)];
    }

    /// <summary>The argument in a form that the library takes neither for an option nor for the value of a flag.</summary>
    public static string Marked(string argument) => LiteralMark + argument;

    public static bool StoodBehindDashes(string argument) => argument is [DashesMark, ..];

    /// <summary>Whether the argument reads as an option and stood before `--`.</summary>
    public static bool LooksLikeOption(string argument) => argument.Length > 1 && argument[0] == '-';

    /// <summary>The bytes of an argument. Marks are left out.</summary>
    public static byte[] ToBytes(string argument)
    {
        var text = argument.AsSpan();
        var bytes = new ArrayBufferWriter<byte>(text.Length + 16);
        var start = 0;
        for (var i = 0; i < text.Length; i++)
        {
            if (!IsEscapeOrMark(text, i)) continue;
            Encoding.UTF8.GetBytes(text[start..i], bytes);
            if (text[i] is not (DashesMark or LiteralMark)) bytes.Write([(byte)(text[i] - EscapeBase)]);
            start = i + 1;
        }

        Encoding.UTF8.GetBytes(text[start..], bytes);
        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>The inverse of <see cref="ToBytes"/>.</summary>
    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            var status = Rune.DecodeFromUtf8(bytes, out var rune, out var consumed);
            if (status == OperationStatus.Done)
            {
                text.Append(rune);
            }
            else
            {
                foreach (var b in bytes[..consumed]) text.Append((char)(EscapeBase + b));
            }

            bytes = bytes[consumed..];
        }

        return text.ToString();
    }

    /// <summary>An argument as it was typed, without the mark of <see cref="MarkLiterals"/>.</summary>
    public static string WithoutMark(string argument) => argument is [DashesMark or LiteralMark, ..] ? argument[1..] : argument;

    /// <summary>A message without marks, and each of its lines as <see cref="Utf8Text.Display"/> shows it.</summary>
    public static string Printable(string message) =>
        string.Join('\n', message.Split('\n').Select(line => Utf8Text.Display(ToBytes(line))));

    // The second half of a surrogate pair can be the same code unit; then it belongs to the pair.
    private static bool IsEscapeOrMark(ReadOnlySpan<char> text, int i) =>
        text[i] is DashesMark or LiteralMark or (>= (char)(EscapeBase + 0x80) and <= (char)(EscapeBase + 0xFF))
        && !(i > 0 && char.IsHighSurrogate(text[i - 1]));

    private static List<byte[]> Split(ReadOnlySpan<byte> commandLine)
    {
        var arguments = new List<byte[]>();
        while (commandLine.IndexOf((byte)0) is var end && end >= 0)
        {
            arguments.Add(commandLine[..end].ToArray());
            commandLine = commandLine[(end + 1)..];
        }

        return arguments;
    }
}
