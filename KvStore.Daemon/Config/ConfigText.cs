using System.Text;

namespace KvStore.Daemon.Config;

/// <summary>The text of a configuration file: how it is read, and how messages repeat it.</summary>
internal static class ConfigText
{
    public const int MaxFileBytes = 1 << 20;

    private const int MaxExcerptLength = 120;

    /// <summary>Reads at most <see cref="MaxFileBytes"/>. Bytes that are not valid in the encoding become U+FFFD.</summary>
    /// <param name="followsByteOrderMark">Whether a byte order mark selects the encoding. If not, the text is UTF-8 and keeps its mark.</param>
    /// <exception cref="IOException">The file is too large, or cannot be read. See also <see cref="InputFile.OpenRead"/>.</exception>
    public static string Read(string path, bool followsByteOrderMark)
    {
        using var file = InputFile.OpenRead(path);
        using var bytes = new MemoryStream();
        Span<byte> block = stackalloc byte[4096];
        while (file.Read(block) is > 0 and var count)
        {
            bytes.Write(block[..count]);
            if (bytes.Length > MaxFileBytes) throw new IOException("it is larger than 1 MiB. Check that this is the right file");
        }

        bytes.Position = 0;
        using var reader = new StreamReader(bytes, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false), followsByteOrderMark);
        return reader.ReadToEnd();
    }

    /// <summary>Reads as <see cref="Read"/> does, and refuses a file that is not text.</summary>
    public static IReadOnlyList<string> ReadLines(string path, bool followsByteOrderMark)
    {
        using var reader = new StringReader(Read(path, followsByteOrderMark));
        var lines = new List<string>();
        while (reader.ReadLine() is { } line)
        {
            lines.Add(line);
            if (line.Contains('\0'))
                throw new IOException($"line {lines.Count} has a zero byte, so the file is compressed, binary or UTF-16. Save it as UTF-8 text");
        }

        return lines;
    }

    /// <summary>The beginning of a text, with control characters and invisible ones as escapes.</summary>
    public static string Excerpt(string text)
    {
        var shown = new StringBuilder();
        foreach (var rune in text.EnumerateRunes())
        {
            if (shown.Length >= MaxExcerptLength) return $"{shown}...";
            var isHidden = Rune.IsControl(rune) || Rune.GetUnicodeCategory(rune) == System.Globalization.UnicodeCategory.Format;
            shown.Append(isHidden ? $"\\u{rune.Value:x4}" : rune.ToString());
        }

        return shown.ToString();
    }
}
