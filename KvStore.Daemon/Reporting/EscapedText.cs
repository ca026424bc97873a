using System.Buffers;
using System.Text;

namespace KvStore.Daemon.Reporting;

/// <summary>Makes users' bytes and words safe for a terminal or a log.</summary>
internal static class EscapedText
{
    private const int LongestRepeated = 120;
    private const int ShortenedLength = 40;

    /// <summary>A word as a message repeats it. A long one may be a value in the wrong place, such as a private key.</summary>
    public static string Shortened(string word)
    {
        var lineEnd = word.AsSpan().IndexOfAny('\r', '\n');
        if (lineEnd < 0 && word.Length <= LongestRepeated) return word;
        var length = lineEnd is >= 0 and < ShortenedLength ? lineEnd : ShortenedLength;
        return string.Concat(word.AsSpan(0, length > 0 && char.IsHighSurrogate(word[length - 1]) ? length - 1 : length), "...");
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
