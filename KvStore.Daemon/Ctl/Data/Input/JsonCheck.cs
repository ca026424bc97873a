using System.Text.Json;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Checks a value that is meant as JSON.</summary>
internal static class JsonCheck
{
    /// <summary>Returns the line of the first error, from 1, or null for valid JSON.</summary>
    /// <param name="isLenient">Whether it accepts comments and trailing commas, as many programs do.</param>
    public static long? BrokenLineOf(ReadOnlyMemory<byte> text, bool isLenient = false)
    {
        var json = text.Span is [0xEF, 0xBB, 0xBF, .. var rest] ? rest : text.Span;
        var reader = new Utf8JsonReader(json, new JsonReaderOptions
        {
            MaxDepth = int.MaxValue,
            AllowTrailingCommas = isLenient,
            CommentHandling = isLenient ? JsonCommentHandling.Skip : JsonCommentHandling.Disallow,
        });
        try
        {
            while (reader.Read()) continue;
            return null;
        }
        catch (JsonException e)
        {
            return (e.LineNumber ?? 0) + 1;
        }
    }
}
