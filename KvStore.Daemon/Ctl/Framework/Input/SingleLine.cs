using System.Text;
using System.Text.Unicode;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>One line of text, to which an editor or `echo` has added a line break or a byte order mark.</summary>
internal static class SingleLine
{
    /// <summary>Removes both. Returns any other file than one line of text unchanged.</summary>
    public static ReadOnlyMemory<byte> Trimmed(ReadOnlyMemory<byte> file)
    {
        var line = file[(file.Span.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0)..];
        if (line.Span.EndsWith("\n"u8)) line = line[..^(line.Span.EndsWith("\r\n"u8) ? 2 : 1)];
        return IsText(line.Span) ? line : file;
    }

    /// <summary>Whether it is UTF-8 without line breaks, and without other control characters than tabs.</summary>
    public static bool IsText(ReadOnlySpan<byte> line) =>
        !line.ContainsAnyInRange<byte>(0, 8) && !line.ContainsAnyInRange<byte>(10, 31) && Utf8.IsValid(line);
}
