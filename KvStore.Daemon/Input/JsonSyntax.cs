using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Input;

/// <summary>Finds the end of a JSON value, and says what is wrong with it in terms of the text. The library's own messages are meant for programmers.</summary>
internal static class JsonSyntax
{
    /// <summary>A record has a few dozen. The limit keeps a huge list inside one object from being parsed into memory.</summary>
    private const int MaxTokens = 1_000;

    public static ReadOnlySpan<byte> Whitespace => " \t\r\n"u8;

    /// <summary>The length of the value with which the text begins; 0 if its end is not in the text.</summary>
    /// <param name="line">The line on which the text begins.</param>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public static int LengthOfValue(ReadOnlySpan<byte> text, long line)
    {
        var reader = new Utf8JsonReader(text, isFinalBlock: false, default);
        try
        {
            for (var tokens = 1; reader.Read(); tokens++)
            {
                if (tokens > MaxTokens)
                    throw new FormatException(
                        $"line {line}: this object is too large for a record; if it holds a list of records, extract that list, for example with jq");
                if (reader.CurrentDepth > 0 || reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray) continue;
                RequireUtf8(text[..(int)reader.BytesConsumed], line);
                return (int)reader.BytesConsumed;
            }

            return 0;
        }
        catch (JsonException e)
        {
            var at = 0;
            for (var i = 0; i < e.LineNumber; i++) at += text[at..].IndexOf((byte)'\n') + 1;
            at = (int)Math.Min(at + (e.BytePositionInLine ?? 0), text.Length - 1);
            var cause = reader.CurrentDepth >= 63 ? "the record is nested too deeply" : CauseAt(text, at);
            throw Failure(text[..at], line, $"not JSON: {cause}");
        }
    }

    /// <summary>Why the text cannot begin as it does.</summary>
    /// <param name="expected">What could stand there.</param>
    public static string Unexpected(ReadOnlySpan<byte> text, string expected)
    {
        _ = Rune.DecodeFromUtf8(text, out var letter, out var length);
        return letter.Value switch
        {
            '/' or '#' => "JSON has no comments; remove this one",
            '\'' or '\u2018' or '\u2019' or '\u201C' or '\u201D' or '\u201E' => "names and strings need straight double quotes (\")",
            > '~' when letter != Rune.ReplacementChar => $"expected {expected}, but found the character U+{letter.Value:X4}",
            _ => $"expected {expected}, but found '{KeyText.Display(text[..length])}'",
        };
    }

    private static string CauseAt(ReadOnlySpan<byte> text, int at)
    {
        if (IsInString(text[..at]))
        {
            return text[at] switch
            {
                (byte)'\r' or (byte)'\n' => "a string is not closed on its line; inside a string, write a line break as \\n",
                < 0x20 => $"a string contains a control character; write it as \\u{text[at]:x4}",
                _ => "a backslash in a string begins no valid escape; write it as \\\\",
            };
        }

        var before = text[..at].TrimEnd(Whitespace) is [.., var last] ? (char)last : ':';
        if (before == ',' && text[at] is (byte)'}' or (byte)']') return $"a comma stands before the closing '{(char)text[at]}'; remove it";
        return Unexpected(text[at..], before switch
        {
            '{' or ',' => "a field name in double quotes",
            ':' or '[' => "a value",
            _ when char.IsAsciiLetter(before) => "a string in double quotes, true, false or null, and then ',' or '}'",
            _ => "':', ',' or a closing bracket",
        });
    }

    private static bool IsInString(ReadOnlySpan<byte> text)
    {
        var isInside = false;
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] == '"') isInside = !isInside;
            else if (text[i] == '\\') i++;
        }

        return isInside;
    }

    private static void RequireUtf8(ReadOnlySpan<byte> value, long line)
    {
        if (Utf8.IsValid(value)) return;
        var at = 0;
        while (Rune.DecodeFromUtf8(value[at..], out _, out var length) == OperationStatus.Done) at += length;
        throw Failure(value[..at], line, $"the byte 0x{value[at]:X2} is not UTF-8; convert the input, for example with 'iconv -f WINDOWS-1252 -t UTF-8'");
    }

    /// <param name="before">The text from the beginning of the record to the fault.</param>
    private static FormatException Failure(ReadOnlySpan<byte> before, long line, string cause) =>
        new(before.Count((byte)'\n') is > 0 and var more ? $"line {line + more}, in the record that begins on line {line}: {cause}" : $"line {line}: {cause}");
}
