using System.Globalization;
using System.Text;
using System.Text.Json;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The format of the input of `import`.</summary>
internal enum ImportFormat
{
    /// <summary>`kvctl export`, `kvctl scan --json`, or the user.</summary>
    Kvd,

    /// <summary>`etcdctl get -w json`: keys and values are base64, and an empty value is left out.</summary>
    Etcd,

    /// <summary>`consul kv export`, or the answer of Consul's HTTP API: values are base64.</summary>
    Consul,

    /// <summary>NAME=VALUE lines, by the rules of systemd.</summary>
    Env,

    /// <summary>The same, by the rules of the dotenv libraries.</summary>
    Dotenv,

    /// <summary>One object of settings.</summary>
    Json,

    /// <summary>One document of settings.</summary>
    Yaml,

    /// <summary>A table of names and values.</summary>
    Csv,
}

/// <summary>Turns the records of one import into puts, and counts what it leaves out.</summary>
/// <param name="stated">Null: the first record tells the format, and all others must have the same.</param>
/// <param name="prefix">Is put before every key.</param>
/// <param name="nowMs">The time by which records have expired, in milliseconds since the Unix epoch.</param>
internal sealed class ImportRecords(ImportFormat? stated, byte[] prefix, Func<ulong> nowMs)
{
    /// <summary>An escape takes six characters for one byte.</summary>
    private const int MaxBytes = (6 * (Limits.ValueBytes + Limits.KeyBytes)) + 1_000;

    /// <summary>A node lowers any later expiry to this one, in the year 6429.</summary>
    private const long LatestExpiryMs = long.MaxValue >> 16;

    private readonly Base64Evidence _evidence = new();
    private ImportFormat? _recognised;
    private bool _hasEtcdValue;

    /// <summary>The records that were read without a fault.</summary>
    public long Count { get; private set; }

    /// <summary>Null unless the keys go to the etcd listener.</summary>
    public EtcdExport? Export { get; private init; } = prefix.AsSpan().StartsWith(EtcdKeys.Prefix) ? new() : null;

    /// <summary>Records that were left out because they have expired. Writing one would delete what its key has now.</summary>
    public long Expired { get; private set; }

    /// <summary>
    /// Keys that were left out because they have a lease. The input does not say when it ends, and without it they would stay for ever.
    /// </summary>
    public long Leased { get; private set; }

    /// <summary>Records of Consul that lose their flags.</summary>
    public long Flagged { get; private set; }

    /// <summary>Whether the records are of etcd, and none so far had a value.</summary>
    public bool LacksEtcdValues => (stated ?? _recognised) == ImportFormat.Etcd && !_hasEtcdValue;

    /// <summary>The doubt whether the values so far are in base64, or null.</summary>
    public Doubt? EncodingDoubt => (stated ?? _recognised) == ImportFormat.Consul
        ? _evidence.AgainstDecoding(isStated: stated is not null)
        : _evidence.AgainstText;

    public static string NameOf(ImportFormat format) => format.ToString().ToLowerInvariant();

    public JsonRecordReader ReaderOf(Stream input) =>
        new(input, MaxBytes, "{\"key\":\"k\",\"value\":\"v\"}", opensEtcdResponses: stated is null or ImportFormat.Etcd)
        {
            OnEtcdHeader = Export is null ? null : Export.AddHeader,
            OnSkipped = Export is null ? null : new ImportRecords(stated, prefix, nowMs) { Export = Export }.Skip,
        };

    /// <summary>Null if the record is left out.</summary>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public WriteOperation? PutOf(JsonRecord record) => record.As(fields => (stated ?? Recognise(fields, record.IsInEtcdResponse)) switch
    {
        ImportFormat.Etcd => FromEtcd(fields),
        ImportFormat.Consul => FromConsul(fields),
        _ => FromKvd(fields, record.IsInArray),
    });

    /// <summary>Adds a record before the offset to the <see cref="Export"/>.</summary>
    private void Skip(JsonRecord record)
    {
        try
        {
            PutOf(record);
        }
        catch (FormatException)
        {
            // An offset may lead past a bad record.
        }
    }

    private ImportFormat Recognise(JsonElement record, bool isInEtcdResponse)
    {
        var format = isInEtcdResponse || record.TryGetProperty("mod_revision"u8, out _) ? ImportFormat.Etcd
            : record.TryGetProperty("flags"u8, out _) || record.TryGetProperty("Flags"u8, out _) ? ImportFormat.Consul
            : ImportFormat.Kvd;
        _recognised ??= format;
        return format == _recognised ? format : throw new FormatException(
            $"this record has the format {NameOf(format)}, but those before it have {NameOf(_recognised.Value)}; "
            + "import each format by itself, or name one with --format");
    }

    private WriteOperation? FromKvd(JsonElement record, bool isInArray)
    {
        var schema = record.TryGetProperty("schema"u8, out var named) ? named.ToString() : RecordDocument.Schema;
        if (schema == ErrorDocument.Schema)
            throw new FormatException("the export has failed at this line, so the input is incomplete");
        if (schema is not (RecordDocument.Schema or ScanDocument.Schema))
            throw new FormatException($"this is a document of another kind than {RecordDocument.Schema} or {ScanDocument.Schema}: {JsonFields.Shown(schema)}");
        byte[]? key = null, value = null;
        var (expiresAtMs, isLeased) = (0UL, false);
        foreach (var field in record.EnumerateObject())
        {
            switch (field.Name)
            {
                case "key":
                    key = JsonFields.Bytes(field);
                    break;
                case "value" when schema == ScanDocument.Schema && field.Value.ValueKind == JsonValueKind.Null:
                    throw new FormatException("\"value\" is null: repeat the scan without --keys-only");
                case "value":
                    value = JsonFields.Bytes(field);
                    if (stated is null && isInArray) _evidence.Add([], field.Value);
                    else _evidence.AddPlain();
                    break;
                case "expires_at":
                    expiresAtMs = ExpiryOf(field.Value);
                    break;
                case "lease" when schema == ScanDocument.Schema:
                    isLeased = field.Value.ValueKind != JsonValueKind.Null;
                    break;
                case "schema" or "ok":
                case "revision" or "version" or "timestamp" or "requested" or "achieved" or "staleness_ms" or "detached" or "cursor"
                    when schema == ScanDocument.Schema:
                    break;
                default:
                    throw JsonFields.Unknown(field, "key, value, expires_at");
            }
        }

        var put = Put(key, value) with { ExpiresAtMs = expiresAtMs };
        if (isLeased) Leased++;
        else if (expiresAtMs == 0 || expiresAtMs > nowMs()) return put;
        else Expired++;
        return null;
    }

    private WriteOperation? FromEtcd(JsonElement record)
    {
        byte[]? key = null;
        byte[] value = [];
        var isLeased = false;
        foreach (var field in record.EnumerateObject())
        {
            switch (field.Name)
            {
                case "key":
                    key = JsonFields.Base64(field);
                    break;
                case "value":
                    value = Base64OrEmpty(field);
                    break;
                case "lease":
                    isLeased = IsSet(field);
                    break;
                case not ("create_revision" or "mod_revision" or "version"):
                    throw JsonFields.Unknown(field, "a record of etcd has key, value, lease, version, create_revision, mod_revision");
            }
        }

        var put = Put(key, value);
        Export?.AddRecord(put.Key, value.Length, record, isLeased);
        _hasEtcdValue |= value.Length > 0;
        if (!isLeased) return put;
        Leased++;
        return null;
    }

    private WriteOperation? FromConsul(JsonElement record)
    {
        byte[]? key = null;
        JsonProperty? value = null;
        foreach (var field in record.EnumerateObject())
        {
            switch (field.Name.ToLowerInvariant())
            {
                case "key":
                    key = Encoding.UTF8.GetBytes(JsonFields.Text(field));
                    break;
                case "value":
                    value = field;
                    break;
                case "flags":
                    Flagged += IsSet(field) ? 1 : 0;
                    break;
                case not ("namespace" or "partition" or "lockindex" or "createindex" or "modifyindex" or "session"):
                    throw JsonFields.Unknown(field, "a record of Consul has key, flags, value");
            }
        }

        var put = Put(key, value is { } encoded ? ConsulValueOf(encoded) : null);
        _evidence.Add(key!, value!.Value.Value);
        return put;
    }

    private static byte[] ConsulValueOf(JsonProperty field)
    {
        try
        {
            return Base64OrEmpty(field);
        }
        catch (FormatException e)
        {
            throw new FormatException($"{e.Message}, as Consul writes it. {Base64Evidence.PlainAdvice}", e);
        }
    }

    private WriteOperation Put(byte[]? key, byte[]? value)
    {
        key = JsonFields.RequiredKey(key);
        if (prefix.Length + key.Length > Limits.KeyBytes)
        {
            throw new FormatException(
                $"with --prefix, the key has more than {Limits.KeyBytes} bytes: {JsonFields.Named(key)}");
        }

        value = JsonFields.RequiredValue(value, key);
        Count++;
        return new WriteOperation(WriteKind.Put, prefix.Length == 0 ? key : [.. prefix, .. key], value);
    }

    private static ulong ExpiryOf(JsonElement time)
    {
        if (time.ValueKind == JsonValueKind.Null) return 0;
        if (time.ValueKind == JsonValueKind.String
            && MomentText.TryParse(time.GetString()!, out var unixMs) && unixMs > 0)
            return unixMs > LatestExpiryMs ? 0 : (ulong)unixMs;
        throw new FormatException(
            $"\"expires_at\" must be a time in ISO 8601 after 1970, such as \"2031-12-24T18:00:00Z\", or null; not {JsonFields.Shown(time.GetRawText())}");
    }

    /// <summary>jq prints null for a field that was left out.</summary>
    private static byte[] Base64OrEmpty(JsonProperty field) => field.Value.ValueKind == JsonValueKind.Null ? [] : JsonFields.Base64(field);

    /// <summary>Whether a 64-bit number is not 0. The JSON gateway of etcd prints such numbers as strings.</summary>
    private static bool IsSet(JsonProperty field) => field.Value.ValueKind switch
    {
        JsonValueKind.Null => false,
        JsonValueKind.Number or JsonValueKind.String when double.TryParse(field.Value.ToString(), CultureInfo.InvariantCulture, out var number) => number != 0,
        _ => throw new FormatException($"\"{field.Name}\" must be a number"),
    };
}
