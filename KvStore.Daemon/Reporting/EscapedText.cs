using System.Buffers;
using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Makes bytes safe for a terminal or a log. Control characters, and non-ASCII bytes of data that is not UTF-8, become \xNN.</summary>
internal static class EscapedText
{
    public static string Of(ReadOnlySpan<byte> bytes, bool keepsLines) => Utf8Text.Display(bytes, keepsLines);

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
