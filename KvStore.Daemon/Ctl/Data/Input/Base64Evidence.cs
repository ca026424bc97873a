using System.Text.Json;
using System.Text.Unicode;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// Judges whether values are in base64. Consul encodes them, but other tools write plain values into the same fields,
/// and 8080, true and prod are valid base64, too.
/// </summary>
internal sealed class Base64Evidence
{
    public const string PlainAdvice = "If the values are plain, keep only the fields \"key\" and \"value\"";

    private bool _hasEncoded;
    private bool _hasPlain;
    private byte[]? _binaryKey;
    private byte[]? _wordKey;

    /// <summary>The doubt about storing the values as they are written, or null.</summary>
    public Doubt? AgainstText => _hasEncoded && !_hasPlain
        ? new Doubt(
            "all values look like the base64 of Consul", "Give --format consul to decode them",
            "store them as they are")
        : null;

    /// <summary>Returns the doubt about decoding the values, or null.</summary>
    /// <param name="isStated">Whether the user has named the format. Then only a value that is a word counts.</param>
    public Doubt? AgainstDecoding(bool isStated) =>
        (_wordKey ?? (isStated || _hasEncoded ? null : _binaryKey)) is { } key
            ? new Doubt(
                $"the value of {JsonFields.Named(key)} looks like plain text, and Consul's base64 would make it binary",
                PlainAdvice, "decode them")
            : null;

    public void AddPlain() => _hasPlain = true;

    public void Add(byte[] key, JsonElement value)
    {
        if (_hasPlain || value.ValueKind == JsonValueKind.Null) return;
        if (value.ValueKind != JsonValueKind.String || !value.TryGetBytesFromBase64(out var bytes)) _hasPlain = true;
        else if (bytes.Length % 3 != 0 || (bytes.Length > 0 && IsText(bytes))) _hasEncoded = true;
        else if (bytes.Length > 0 && IsWord(value.GetString()!)) _wordKey ??= key;
        else if (bytes.Length > 0) _binaryKey ??= key;
    }

    private static bool IsText(ReadOnlySpan<byte> bytes) => Utf8.IsValid(bytes)
        && !bytes.ContainsAnyInRange((byte)0, (byte)8) && !bytes.ContainsAnyInRange((byte)14, (byte)31);

    /// <summary>Base64 mixes upper and lower case, except for zeros, which it writes as A.</summary>
    private static bool IsWord(string text) => !text.StartsWith("AA", StringComparison.Ordinal)
        && (!text.AsSpan(1).ContainsAnyInRange('A', 'Z') || !text.AsSpan().ContainsAnyInRange('a', 'z'));
}
