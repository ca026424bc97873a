using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace KvStore.Daemon.Reporting;

/// <summary>Makes bytes safe for a terminal or a log. Control characters, and non-ASCII bytes of data that is not UTF-8, become \xNN.</summary>
internal static class EscapedText
{
    public static string Of(ReadOnlySpan<byte> bytes, bool keepsLines)
    {
        var isText = Utf8.IsValid(bytes);
        var letters = isText ? Encoding.UTF8.GetString(bytes) : Encoding.Latin1.GetString(bytes);
        var text = new StringBuilder(letters.Length);
        for (var i = 0; i < letters.Length; i++)
        {
            var letter = letters[i];
            var isLayout = keepsLines && letters.AsSpan(i) is ['\n' or '\t', ..] or ['\r', '\n', ..];
            if (!isLayout && (char.IsControl(letter) || (!isText && letter > '~'))) text.Append($"\\x{(int)letter:x2}");
            else text.Append(letter);
        }

        return text.ToString();
    }

    /// <summary>One line from which `printf %b` restores the bytes: a backslash is doubled, and \xNN is always one byte.</summary>
    public static string Reversible(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder(bytes.Length);
        for (int length; !bytes.IsEmpty; bytes = bytes[length..])
        {
            if (Rune.DecodeFromUtf8(bytes, out var rune, out length) == OperationStatus.Done && !Rune.IsControl(rune))
                text.Append(rune.Value == '\\' ? @"\\" : rune.ToString());
            else foreach (var one in bytes[..length]) text.Append($"\\x{one:x2}");
        }

        return text.ToString();
    }
}
