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
        if (field.Value.ValueKind == JsonValueKind.String) return Bytes(field.Value);
        if (field.Value.ValueKind == JsonValueKind.Object && field.Value.EnumerateObject().ToArray() is [{ Value.ValueKind: JsonValueKind.String } only])
        {
            if (only.NameEquals("utf8")) return Bytes(only.Value);
            if (only.NameEquals("base64")) return Base64(only);
        }

        var found = Shown(field.Value.GetRawText());
        throw new FormatException($"\"{field.Name}\" must be a string, {{\"utf8\":\"...\"}} or {{\"base64\":\"...\"}}, not {found}");
    }

    public static byte[] Base64(JsonProperty field) =>
        field.Value.ValueKind == JsonValueKind.String && field.Value.TryGetBytesFromBase64(out var bytes)
            ? bytes
            : throw new FormatException($"\"{field.Name}\" is not a string in base64");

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
    public static FormatException Unknown(JsonProperty field, string known) => new($"unknown field \"{Shown(field.Name)}\": {known}");

    /// <summary>A text of the input, as a message repeats it.</summary>
    public static string Shown(string text) => KeyText.Display(Encoding.UTF8.GetBytes(EscapedText.Shortened(text)));

    /// <summary>A text without escapes is taken as it stands, which is most of what an import reads.</summary>
    private static byte[] Bytes(JsonElement text)
    {
        var raw = JsonMarshal.GetRawUtf8Value(text)[1..^1];
        return raw.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(text.GetString()!) : raw.ToArray();
    }
}
