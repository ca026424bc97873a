using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>Converts between objects and JSON values, by the options of their <see cref="JsonTypeInfo"/>.</summary>
internal static class JsonValues
{
    /// <exception cref="ArgumentException">A string in the value has a lone surrogate.</exception>
    public static ReadOnlyMemory<byte> Encode<T>(T value, JsonTypeInfo<T> type)
    {
        var (output, options) = (new ArrayBufferWriter<byte>(), type.Options);
        var writing = new JsonWriterOptions
        {
            Encoder = new StrictEncoder(options.Encoder ?? JavaScriptEncoder.Default),
            Indented = options.WriteIndented,
            IndentCharacter = options.IndentCharacter,
            IndentSize = options.IndentSize,
            NewLine = options.NewLine,
            MaxDepth = options.MaxDepth,
        };
        using (var writer = new Utf8JsonWriter(output, writing)) JsonSerializer.Serialize(writer, value, type);
        return output.WrittenMemory;
    }

    /// <exception cref="JsonException">The value is not JSON of this type. The message names the key.</exception>
    public static T? Decode<T>(ReadOnlySpan<byte> value, JsonTypeInfo<T> type, KvBytes key)
    {
        // A value that was put from a file may begin with a byte order mark.
        if (value.StartsWith(Encoding.UTF8.Preamble)) value = value[Encoding.UTF8.Preamble.Length..];
        try
        {
            return JsonSerializer.Deserialize(value, type);
        }
        catch (JsonException failure)
        {
            throw new JsonException(
                $"the value of '{key}' is not JSON of {typeof(T).Name}: {failure.Message}", failure.Path, failure.LineNumber, failure.BytePositionInLine,
                failure);
        }
    }

    /// <summary>The serializer would store a lone surrogate as U+FFFD. It shows every string to its encoder first, so this one can refuse it.</summary>
    private sealed unsafe class StrictEncoder(JavaScriptEncoder inner) : JavaScriptEncoder
    {
        public override int MaxOutputCharactersPerInputCharacter => inner.MaxOutputCharactersPerInputCharacter;

        public override int FindFirstCharacterToEncode(char* text, int textLength)
        {
            var rest = new ReadOnlySpan<char>(text, textLength);
            while (rest.IndexOfAnyInRange('\ud800', '\udfff') is var at and >= 0)
            {
                if (Rune.DecodeFromUtf16(rest[at..], out _, out var length) != OperationStatus.Done)
                    throw Utf8Text.LoneSurrogate(textLength - rest.Length + at, "value");
                rest = rest[(at + length)..];
            }

            return inner.FindFirstCharacterToEncode(text, textLength);
        }

        public override bool TryEncodeUnicodeScalar(int unicodeScalar, char* buffer, int bufferLength, out int numberOfCharactersWritten) =>
            inner.TryEncodeUnicodeScalar(unicodeScalar, buffer, bufferLength, out numberOfCharactersWritten);

        public override bool WillEncode(int unicodeScalar) => inner.WillEncode(unicodeScalar);
    }
}
