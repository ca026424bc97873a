using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace KvStore.Protocol.Messages;

/// <summary>Converts between strings and the bytes of keys and values. A conversion that would replace a character fails instead.</summary>
internal static class Utf8Text
{
    private static readonly UTF8Encoding s_strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <param name="name">The name of the caller's parameter.</param>
    /// <exception cref="ArgumentException">The text has a lone surrogate.</exception>
    public static byte[] Encode(string text, string name)
    {
        try
        {
            return s_strict.GetBytes(text);
        }
        catch (EncoderFallbackException failure)
        {
            throw LoneSurrogate(failure.Index, name);
        }
    }

    public static ArgumentException LoneSurrogate(int index, string name) => new(
        $"a string has a lone surrogate at index {index}, which UTF-8 cannot store. Check whether it was cut in the middle of a character", name);

    /// <exception cref="FormatException">The key is not UTF-8.</exception>
    public static string OfKey(ReadOnlySpan<byte> key) =>
        Utf8.IsValid(key) ? s_strict.GetString(key) : throw new FormatException($"the key '{Display(key)}' is not UTF-8 text: read its bytes instead");

    /// <param name="key">Empty if it is not known.</param>
    /// <exception cref="FormatException">The value is not UTF-8.</exception>
    public static string OfValue(ReadOnlySpan<byte> value, ReadOnlySpan<byte> key = default) => Utf8.IsValid(value)
        ? s_strict.GetString(value)
        : throw new FormatException($"the value{(key.IsEmpty ? "" : $" of '{Display(key)}'")} is not UTF-8 text: read its bytes instead");

    /// <summary>
    /// Makes bytes safe for a terminal or a log. Control characters, <see cref="HiddenCharacters"/>, and non-ASCII
    /// bytes of data that is not UTF-8 become \xNN.
    /// </summary>
    public static string Display(ReadOnlySpan<byte> bytes, bool keepsLines = false)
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

        return HiddenCharacters.Escape(text.ToString());
    }

    /// <summary>Displays the first bytes, and three dots for the rest. It splits no character.</summary>
    public static string Excerpt(ReadOnlySpan<byte> bytes, int maxBytes)
    {
        if (bytes.Length <= maxBytes) return Display(bytes);
        var isSplit = Rune.DecodeLastFromUtf8(bytes[..maxBytes], out _, out var last) == OperationStatus.NeedMoreData;
        return $"{Display(bytes[..(isSplit ? maxBytes - last : maxBytes)])}...";
    }
}
