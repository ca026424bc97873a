using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Input;

/// <summary>
/// The fields that the records of `import` and the operations of `batch` share. Every method throws a <see cref="FormatException"/> that names the field.
/// </summary>
internal static class JsonFields
{
    private const int NamedBytes = 100;

    public static string Text(JsonProperty field) =>
        field.Value.ValueKind == JsonValueKind.String ? field.Value.GetString()! : throw new FormatException($"\"{field.Name}\" must be a string");

    /// <summary>A key or a value: a string, or what documents print for one.</summary>
    public static byte[] Bytes(JsonProperty field)
    {
        var text = JsonMarshal.GetRawUtf8Value(field.Value);
        var reader = new Utf8JsonReader(text);
        return TryReadBytes(ref reader) ?? throw NotBytes(field.Name, text);
    }

    /// <summary>As <see cref="Bytes(JsonProperty)"/>, for the field at whose name the reader stands.</summary>
    /// <param name="text">All that the reader reads.</param>
    public static byte[] NextBytes(ref Utf8JsonReader reader, ReadOnlySpan<byte> text, string name)
    {
        var start = reader;
        if (TryReadBytes(ref reader) is { } bytes) return bytes;
        start.Read();
        var at = (int)start.TokenStartIndex;
        start.Skip();
        throw NotBytes(name, text[at..(int)start.BytesConsumed]);
    }

    public static byte[] Base64(JsonProperty field) =>
        field.Value.ValueKind == JsonValueKind.String && field.Value.TryGetBytesFromBase64(out var bytes)
            ? bytes
            : throw NotBase64(field.Name);

    public static byte[] RequiredKey(byte[]? key) => key?.Length switch
    {
        null => throw new FormatException("\"key\" is missing"),
        0 => throw new FormatException($"a key has 1 to {Limits.KeyBytes} bytes"),
        > Limits.KeyBytes =>
            throw new FormatException($"a key has 1 to {Limits.KeyBytes} bytes, but {Named(key)} has {key.Length}"),
        _ => key,
    };

    public static byte[] RequiredValue(byte[]? value, byte[] key) => value?.Length switch
    {
        null => throw new FormatException("\"value\" is missing"),
        > Limits.ValueBytes => throw new FormatException(
            $"a value has at most {Limits.ValueBytes} bytes, but that of {Named(key)} has {value.Length}"),
        _ => value,
    };

    /// <summary>The beginning of a key, in quotes. An input may have all its records in one line.</summary>
    public static string Named(ReadOnlySpan<byte> key) =>
        key.Length <= NamedBytes ? $"'{KeyText.Display(key)}'" : $"'{KeyText.Display(key[..NamedBytes])}...'";

    /// <param name="known">The fields that there are.</param>
    public static FormatException Unknown(JsonProperty field, string known) => Unknown(field.Name, known);

    /// <inheritdoc cref="Unknown(JsonProperty, string)"/>
    public static FormatException Unknown(string name, string known) =>
        new($"unknown field \"{Shown(name)}\": {known}");

    /// <summary>A text of the input, as a message repeats it.</summary>
    public static string Shown(string text) => KeyText.Display(Encoding.UTF8.GetBytes(EscapedText.Shortened(text)));

    /// <summary>Reads the next value. Returns null if it has none of the three forms.</summary>
    private static byte[]? TryReadBytes(ref Utf8JsonReader reader)
    {
        if (Next(ref reader) == JsonTokenType.String) return Utf8Of(ref reader);
        if (reader.TokenType != JsonTokenType.StartObject || Next(ref reader) != JsonTokenType.PropertyName)
            return null;
        var isText = reader.ValueTextEquals("utf8"u8);
        if (!(isText || reader.ValueTextEquals("base64"u8)) || Next(ref reader) != JsonTokenType.String) return null;
        var value = reader;
        return Next(ref reader) != JsonTokenType.EndObject ? null
            : isText ? Utf8Of(ref value)
            : value.TryGetBytesFromBase64(out var bytes) ? bytes
            : throw NotBase64("base64");
    }

    private static JsonTokenType Next(ref Utf8JsonReader reader) =>
        reader.Read() ? reader.TokenType : JsonTokenType.None;

    /// <summary>A text without escapes is taken as it stands, which is most of what an import reads.</summary>
    private static byte[] Utf8Of(ref Utf8JsonReader text) =>
        text.ValueIsEscaped ? Encoding.UTF8.GetBytes(text.GetString()!) : text.ValueSpan.ToArray();

    private static FormatException NotBytes(string name, ReadOnlySpan<byte> found) => new(
        $"\"{name}\" must be a string, {{\"utf8\":\"...\"}} or {{\"base64\":\"...\"}}, "
        + $"not {Shown(Encoding.UTF8.GetString(found))}");

    private static FormatException NotBase64(string name) => new($"\"{name}\" is not a string in base64");
}
