using System.Globalization;
using System.Text.Json;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>Reads the revisions and versions of an export of etcd. A bad one does not end an import.</summary>
internal static class EtcdNumber
{
    /// <summary>Stands for anything but a whole number from 0 to <see cref="Max"/>.</summary>
    public const long Invalid = -1;

    /// <summary>An import continues a little above the export's revision.</summary>
    public const long Max = EtcdImportOperations.MaxNumber / 2;

    /// <summary>Returns 0 if the field is missing. The gateway prints strings, and jq may print an exponent.</summary>
    public static long Of(JsonElement parent, ReadOnlySpan<byte> name)
    {
        if (parent.ValueKind != JsonValueKind.Object || !parent.TryGetProperty(name, out var field)) return 0;
        if (field.ValueKind == JsonValueKind.Null) return 0;
        var text = field.GetRawText().AsSpan().Trim('"');
        var isWhole = long.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number);
        return isWhole && number is >= 0 and <= Max ? number : Invalid;
    }

    /// <summary>Returns the revision in the header of a response.</summary>
    public static long OfHeader(ReadOnlyMemory<byte> json)
    {
        try
        {
            using var header = JsonDocument.Parse(json);
            return Of(header.RootElement, "revision"u8);
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return Invalid;
        }
    }
}
