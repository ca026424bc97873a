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

    public static byte[] RequiredKey(byte[]? key) =>
        key is { Length: > 0 and <= Limits.KeyBytes }
            ? key
            : throw new FormatException(key is null ? "\"key\" is missing" : $"a key has 1 to {Limits.KeyBytes} bytes");

    public static byte[] RequiredValue(byte[]? value) =>
        value is { Length: <= Limits.ValueBytes }
            ? value
            : throw new FormatException(value is null ? "\"value\" is missing" : $"a value has at most {Limits.ValueBytes} bytes");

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
