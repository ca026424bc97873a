using System.Text;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The one reader of the text that users write. It is UTF-8, unless a byte order mark names UTF-16 or UTF-32.
/// No message repeats any of the text, which may hold a secret.
/// </summary>
internal static class TextFile
{
    public const string Damaged = "the text begins as UTF-16 or UTF-32, but is truncated or changes its encoding. "
        + "Check that it is whole, and save it as UTF-8";

    /// <summary>The length of the longest byte order mark.</summary>
    public const int MarkBytes = 4;

    /// <summary>
    /// Bytes that are not UTF-8 become U+FFFD, so that a comment in Latin-1 does no harm. The caller must refuse that
    /// character in a value.
    /// </summary>
    /// <exception cref="FormatException">The file is no text, or is damaged UTF-16 or UTF-32.</exception>
    public static string Decode(ReadOnlySpan<byte> file)
    {
        try
        {
            var text = (WideEncodingOf(file) ?? Encoding.UTF8).GetString(file).TrimStart('\ufeff');
            var zero = text.IndexOf('\0');
            return zero < 0 ? text : throw ZeroByte(text.AsSpan(0, zero).Count('\n') + 1);
        }
        catch (DecoderFallbackException)
        {
            throw new FormatException(Damaged);
        }
    }

    /// <summary>Any bytes as text in which to look for ASCII, such as a password. Zeros cannot hide it.</summary>
    public static string Searchable(ReadOnlySpan<byte> bytes) =>
        MarkedEncoding(bytes).GetString(bytes).TrimStart('\ufeff').Replace("\0", "", StringComparison.Ordinal);

    /// <summary>Null for UTF-8. The encoding throws a <see cref="DecoderFallbackException"/> at a bad byte.</summary>
    public static Encoding? WideEncodingOf(ReadOnlySpan<byte> start) =>
        MarkedEncoding(start) is not UTF8Encoding and var wide
            ? Encoding.GetEncoding(wide.CodePage, EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback)
            : null;

    public static FormatException ZeroByte(int line) => new(
        $"line {line} has a zero byte, so it is binary, or UTF-16 without a byte order mark. Save it as UTF-8 text");

    /// <summary>The reader does not decode the rest, because it would accept truncated UTF-16.</summary>
    private static Encoding MarkedEncoding(ReadOnlySpan<byte> start)
    {
        var mark = new MemoryStream(start[..Math.Min(start.Length, MarkBytes)].ToArray());
        using var reader = new StreamReader(mark, Encoding.UTF8, detectEncodingFromByteOrderMarks: true, MarkBytes);
        _ = reader.Peek();
        return reader.CurrentEncoding;
    }
}
