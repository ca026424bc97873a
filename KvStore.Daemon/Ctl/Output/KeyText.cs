using System.Text;
using System.Text.Unicode;

namespace KvStore.Daemon.Ctl.Output;

/// <summary>Keys and values for people: as they are where that is readable, bytes and control characters as \xNN otherwise.</summary>
internal static class KeyText
{
    /// <summary>Inside a sentence or a table: always one line.</summary>
    public static string Display(ReadOnlySpan<byte> key) => Escaped(key, keepsLines: false);

    /// <summary>A value that stands alone on a terminal. Its tabs and line ends stay.</summary>
    public static string DisplayLines(ReadOnlySpan<byte> value) => Escaped(value, keepsLines: true);

    private static string Escaped(ReadOnlySpan<byte> bytes, bool keepsLines)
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
}
