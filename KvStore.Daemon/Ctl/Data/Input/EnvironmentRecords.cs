using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using KvStore.Daemon.Config;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// Turns an environment file into puts. Unlike systemd it refuses what it cannot read, and it accepts `export`, a byte order mark and what
/// <see cref="TextInput"/> decodes. No error shows a value, because such files hold passwords.
/// </summary>
internal static partial class EnvironmentRecords
{
    /// <summary>The most faults, and the most warnings, that one run names.</summary>
    private const int MaxMessages = 200;

    /// <summary>Reads the whole input, so that a mistake anywhere is found before the first write.</summary>
    /// <param name="prefix">Is put before every name.</param>
    /// <param name="warn">Gets each doubt about a line that is accepted.</param>
    /// <param name="findsSecrets">Whether a secret in clear text is such a doubt.</param>
    /// <returns>The put of each variable, by its name.</returns>
    /// <exception cref="FormatException">It names each refused line, and the cause.</exception>
    public static async Task<IReadOnlyDictionary<string, WriteOperation>> LoadAsync(
        Stream input, byte[] prefix, EnvironmentDialect dialect, Action<string> warn, bool findsSecrets,
        CancellationToken cancellation)
    {
        var text = await TextAsync(input, cancellation).WaitAsync(cancellation);
        if (SopsMac().IsMatch(text)) throw new FormatException($"the input {ForeignCiphertext.Sops.Doubt}");
        var puts = new Dictionary<string, WriteOperation>();
        List<string> faults = [], warnings = [];
        foreach (var statement in EnvironmentSyntax.Parse(text, dialect))
        {
            if (FaultOf(statement, prefix.Length, dialect) is { } fault)
            {
                Note(faults, statement.Line, fault);
                continue;
            }

            var (line, name, value, doubts) = statement;
            foreach (var doubt in doubts.Texts(dialect)) Note(warnings, line, $"{name}: {doubt}");
            byte[] key = [.. prefix, .. Encoding.ASCII.GetBytes(name)];
            puts[name] = new WriteOperation(WriteKind.Put, key, Encoding.UTF8.GetBytes(value!));
            if (FileDoubts.OfVariable(name, puts[name].Value.Span, findsSecrets) is { } unfit)
                Note(warnings, line, $"{name} {unfit}");
        }

        if (faults.Count > 0 && FormatGuess.AdviceFor(text, expectsJson: false) is { } advice)
            throw new FormatException($"{faults[0]}\n  {advice}");
        warnings.ForEach(warn);
        return faults.Count == 0 ? puts : throw new FormatException(string.Join("\n  ", faults));
    }

    private static string? FaultOf(Assignment statement, int prefixBytes, EnvironmentDialect dialect)
    {
        var (_, name, value, doubts) = statement;
        if (value is null) return "expected NAME=VALUE, or a comment that begins with #";
        if (!EnvironmentSyntax.IsName(name))
            return "the name before = must consist of ASCII letters, digits and _, and not begin with a digit";
        if (prefixBytes + name.Length > Limits.KeyBytes) return $"the key has more than {Limits.KeyBytes} bytes";
        if (Encoding.UTF8.GetByteCount(value) > Limits.ValueBytes)
            return $"{name}: a value has at most {Limits.ValueBytes} bytes";
        return (doubts & EnvironmentDoubts.Faults).Texts(dialect).Select(fault => $"{name}: {fault}").FirstOrDefault();
    }

    private static void Note(List<string> messages, int line, string message)
    {
        if (messages.Count < MaxMessages) messages.Add($"line {line}: {message}");
        else if (messages.Count == MaxMessages) messages.Add($"further messages, from line {line} on, are left out");
    }

    private static async Task<string> TextAsync(Stream input, CancellationToken cancellation)
    {
        using var bytes = new MemoryStream();
        try
        {
            var utf8 = await TextInput.AsUtf8Async(input, cancellation);
            var block = new byte[16 << 10];
            while (await utf8.ReadAsync(block, cancellation) is > 0 and var count)
            {
                bytes.Write(block, 0, count);
                if (bytes.Length > Limits.ValueBytes) throw new FormatException($"an environment file has at most {Limits.ValueBytes >> 20} MiB");
            }
        }
        catch (Exception e) when (e is InvalidDataException or DecoderFallbackException)
        {
            throw new FormatException($"the input is truncated or corrupt {(e is InvalidDataException ? "gzip" : "UTF-16 or UTF-32")}", e);
        }

        return Normalised(bytes.GetBuffer().AsSpan(0, (int)bytes.Length));
    }

    private static string Normalised(ReadOnlySpan<byte> bytes)
    {
        var line = 1;
        foreach (var range in bytes.Split((byte)'\n'))
        {
            if (!Utf8.IsValid(bytes[range]) || bytes[range].Contains((byte)0))
                throw new FormatException($"line {line}: it is not UTF-8 text. Save the file as UTF-8");
            line++;
        }

        // If every line ends with CRLF, the editor has added the CR inside quotes, too. In any other file, a CR between quotes is part of the value.
        var text = Encoding.UTF8.GetString(bytes).TrimStart('\ufeff');
        return bytes.Count("\r\n"u8) == bytes.Count((byte)'\n') ? text.Replace("\r\n", "\n", StringComparison.Ordinal) : text;
    }

    /// <summary>sops adds this line to a file whose values it has encrypted.</summary>
    [GeneratedRegex(@"^sops_mac=ENC\[", RegexOptions.Multiline)]
    private static partial Regex SopsMac();
}
