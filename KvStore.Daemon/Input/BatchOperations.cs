using System.Text.Json;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Input;

/// <summary>The operations of a batch, each a JSON object.</summary>
internal static class BatchOperations
{
    /// <summary>An escape takes six characters for one byte, and every operation has its names.</summary>
    private const int MaxBytes = (6 * Limits.BatchBytes) + (Limits.BatchOperations * 1_000);

    /// <summary>Reads them all. Null as soon as the input is longer than any batch.</summary>
    /// <exception cref="UsageException">One of them is invalid. The message names its line.</exception>
    public static Task<List<WriteOperation>?> ReadAsync(Stream input, CancellationToken cancellation) => ReadAsync(new TextWindow(input), cancellation);

    /// <inheritdoc cref="ReadAsync(Stream, CancellationToken)"/>
    public static async Task<List<WriteOperation>?> ReadAsync(TextWindow input, CancellationToken cancellation)
    {
        var reader = new JsonRecordReader(input, MaxBytes, "{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}");
        var operations = new List<WriteOperation>();
        try
        {
            while (await reader.NextAsync(cancellation) is { } record)
            {
                if (operations.Count == Limits.BatchOperations || reader.Position + record.Text.Length > MaxBytes) return null;
                operations.Add(record.As(Parse));
            }

            return operations;
        }
        catch (Exception e) when (e is FormatException or IOException)
        {
            throw new UsageException($"{(e is IOException ? "cannot read the input: " : "")}{e.Message}; nothing was sent");
        }
    }

    private static WriteOperation Parse(JsonElement operation)
    {
        WriteKind? kind = null;
        var (persists, keepsTtl) = (false, false);
        byte[]? key = null;
        JsonProperty? value = null;
        var (ttlMs, lease, returnsPrevious) = (0L, 0UL, false);
        var expiresAtMs = 0L;
        (long? Min, long? Max) bounds = default;
        var conditions = new List<(string Field, WriteCondition Condition)>();
        foreach (var field in operation.EnumerateObject())
        {
            switch (field.Name)
            {
                case "op":
                    kind = KindOf(JsonFields.Text(field));
                    persists = field.Value.ValueEquals("persist");
                    break;
                case "key":
                    key = JsonFields.Bytes(field);
                    break;
                case "value":
                    value = field;
                    break;
                case "min":
                    bounds.Min = AmountOf(field);
                    break;
                case "max":
                    bounds.Max = AmountOf(field);
                    break;
                case "ttl":
                    if (!DurationText.TryParse(JsonFields.Text(field), out ttlMs) || ttlMs == 0)
                        throw new FormatException("\"ttl\" must be a duration such as \"30s\" or \"7d\"");
                    break;
                case "expires_at":
                    if (!MomentText.TryParse(JsonFields.Text(field), out expiresAtMs) || expiresAtMs <= 0)
                        throw new FormatException("\"expires_at\" must be a time such as \"2031-12-24T18:00:00Z\"");
                    break;
                case "keep_ttl":
                    keepsTtl = Flag(field);
                    break;
                case "lease":
                    lease = LeaseIds.Parse(JsonFields.Text(field)) ?? throw new FormatException($"\"lease\" must be {LeaseIds.Expected}");
                    break;
                case "if_absent" or "if_present" when IsUnset(field, operation):
                    break;
                case "if_absent" or "if_present" or "if_version":
                    conditions.Add((field.Name, ConditionOf(field)));
                    break;
                case "print_old":
                    returnsPrevious = Flag(field);
                    break;
                default:
                    throw JsonFields.Unknown(field, "op, key, value, min, max, ttl, expires_at, keep_ttl, lease, "
                        + "if_absent, if_present, if_version, print_old");
            }
        }

        if (conditions is [var first, var second, ..]) throw new FormatException($"\"{first.Field}\" and \"{second.Field}\" cannot be used together");
        if (lease != 0 && (kind != WriteKind.Put || ttlMs != 0)) throw new FormatException("only a put without \"ttl\" has a \"lease\"");
        if (expiresAtMs != 0 && (kind is not (WriteKind.Put or WriteKind.Expire) || ttlMs != 0 || lease != 0))
            throw new FormatException("only a put or an expire without \"ttl\" and \"lease\" has \"expires_at\"");
        var expires = ttlMs != 0 || expiresAtMs != 0;
        if (keepsTtl && (kind != WriteKind.Put || expires || lease != 0))
            throw new FormatException("only a put without \"ttl\", \"expires_at\" and \"lease\" has \"keep_ttl\"");
        if (kind == WriteKind.Expire && expires == persists)
            throw new FormatException("an expire needs \"ttl\" or \"expires_at\", and a persist has neither");
        var parsed = Checked(kind, key, value, bounds, (ulong)ttlMs, conditions.FirstOrDefault().Condition);
        return parsed with
        {
            Lease = lease,
            ExpiresAtMs = (ulong)expiresAtMs,
            KeepsTtl = keepsTtl,
            ReturnsPrevious = returnsPrevious,
        };
    }

    private static WriteOperation Checked(
        WriteKind? kind, byte[]? key, JsonProperty? value, (long? Min, long? Max) bounds, ulong ttlMs, WriteCondition condition)
    {
        if (kind is not { } known) throw new FormatException("\"op\" is missing");
        key = JsonFields.RequiredKey(key);
        var operation = known switch
        {
            WriteKind.Add => WriteOperation.AddWithin(key, value is { } number ? AmountOf(number) : 1, bounds.Min, bounds.Max),
            _ when bounds != default => throw new FormatException("only an add has \"min\" or \"max\""),
            WriteKind.Put => new WriteOperation(
                known, key, JsonFields.RequiredValue(value is { } bytes ? JsonFields.Bytes(bytes) : null, key)),
            WriteKind.Expire => value is null
                ? new WriteOperation(known, key)
                : throw new FormatException("an expire or a persist has no \"value\""),
            _ when value is not null || ttlMs != 0 =>
                throw new FormatException($"a {(known == WriteKind.Check ? "check" : "delete")} has neither \"value\" nor \"ttl\""),
            WriteKind.Check when condition == WriteCondition.None =>
                throw new FormatException("a check needs \"if_absent\":true, \"if_present\":true or \"if_version\""),
            _ => new WriteOperation(known, key),
        };
        return operation with { TtlMs = ttlMs, Condition = condition };
    }

    private static WriteKind KindOf(string word) => word switch
    {
        "put" => WriteKind.Put,
        "delete" => WriteKind.Delete,
        "add" => WriteKind.Add,
        "check" => WriteKind.Check,
        "expire" or "persist" => WriteKind.Expire,
        _ => throw new FormatException(
            "\"op\" must be \"put\", \"delete\", \"add\", \"check\", \"expire\" or \"persist\", "
            + $"not \"{JsonFields.Shown(word)}\""),
    };

    /// <summary>
    /// A generated client sends both flags, and false if one was not set. Only a lone false reads as its opposite.
    /// </summary>
    private static bool IsUnset(JsonProperty flag, JsonElement operation) => flag.Value.ValueKind == JsonValueKind.False
        && operation.TryGetProperty("if_absent", out _) && operation.TryGetProperty("if_present", out _);

    private static WriteCondition ConditionOf(JsonProperty field) => field.Name switch
    {
        "if_version" => Conditions.TryParse(JsonFields.Text(field), out var condition)
            ? condition
            : throw new FormatException($"\"if_version\" must be {Conditions.Expected}"),
        _ when field.Value.ValueKind != JsonValueKind.True => throw new FormatException(
            $"\"{field.Name}\" must be true: leave it out for no condition, "
            + $"or use \"{(field.Name == "if_absent" ? "if_present" : "if_absent")}\":true"),
        "if_absent" => WriteCondition.IfAbsent,
        _ => WriteCondition.IfPresent,
    };

    /// <summary>A string is accepted as well, because many JSON tools round numbers above 2^53.</summary>
    private static long AmountOf(JsonProperty field) =>
        Amounts.Parse(field.Value.ValueKind == JsonValueKind.String ? field.Value.GetString()! : field.Value.GetRawText())
        ?? throw new FormatException($"the \"{field.Name}\" of an add must be {Amounts.Expected}, not {JsonFields.Shown(field.Value.GetRawText())}");

    private static bool Flag(JsonProperty field) => field.Value.ValueKind is JsonValueKind.True or JsonValueKind.False
        ? field.Value.GetBoolean()
        : throw new FormatException($"\"{field.Name}\" must be true or false");
}
