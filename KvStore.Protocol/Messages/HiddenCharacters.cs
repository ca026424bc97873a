using System.Globalization;
using System.Text;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Finds the characters that are invisible, look like a space, or reorder the text around them: Unicode's format
/// characters, separators and default ignorable code points. The web page has the same rule in bytes.js.
/// </summary>
internal static class HiddenCharacters
{
    private const int Joiner = 0x200D, EmojiSelector = 0xFE0F, Keycap = 0x20E3;

    /// <summary>Replaces each byte of their UTF-8 by \xNN, except within an emoji.</summary>
    public static string Escape(string text)
    {
        if (Ascii.IsValid(text)) return text;
        var shown = new StringBuilder(text.Length);
        Span<byte> bytes = stackalloc byte[4];
        for (int at = 0, length; at < text.Length; at += length)
        {
            Rune.DecodeFromUtf16(text.AsSpan(at), out var rune, out length);
            if (!IsHidden(rune) || IsInEmoji(text.AsSpan(0, at), rune, text.AsSpan(at + length)))
                shown.Append(text, at, length);
            else foreach (var one in bytes[..rune.EncodeToUtf8(bytes)]) shown.Append($"\\x{one:x2}");
        }

        return shown.ToString();
    }

    private static bool IsHidden(Rune rune) => Rune.GetUnicodeCategory(rune) switch
    {
        UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator => true,
        UnicodeCategory.SpaceSeparator => rune.Value != ' ',

        // The default ignorable code points of the other categories.
        _ => rune.Value is 0x34F or 0x115F or 0x1160 or 0x17B4 or 0x17B5 or (>= 0x180B and <= 0x180F) or 0x2065
            or 0x3164 or (>= 0xFE00 and <= 0xFE0F) or 0xFFA0 or (>= 0xFFF0 and <= 0xFFF8)
            or (>= 0xE0000 and <= 0xE0FFF),
    };

    private static bool IsInEmoji(ReadOnlySpan<char> before, Rune rune, ReadOnlySpan<char> after)
    {
        if (rune.Value == Joiner && before is [.. var symbol, (char)EmojiSelector]) before = symbol;
        Rune.DecodeLastFromUtf16(before, out var previous, out _);
        Rune.DecodeFromUtf16(after, out var next, out _);
        return rune.Value switch
        {
            Joiner => IsEmoji(previous) && IsEmoji(next),
            EmojiSelector => IsEmoji(previous) || next.Value == Keycap,
            _ => false,
        };
    }

    /// <summary>The blocks that contain emoji. The runtime does not have the property Extended_Pictographic.</summary>
    private static bool IsEmoji(Rune rune) => rune.Value is 0xA9 or 0xAE or 0x203C or 0x2049
        or (>= 0x2122 and <= 0x2B55) or 0x3030 or 0x303D or 0x3297 or 0x3299 or (>= 0x1F000 and <= 0x1FAFF);
}
