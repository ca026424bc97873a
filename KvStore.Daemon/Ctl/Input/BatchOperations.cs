using System.Text.Json;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Input;

/// <summary>The operations of a batch, each a JSON object.</summary>
internal static class BatchOperations
{
    /// <summary>An escape takes six characters for one byte, and every operation has its names.</summary>
    private const int MaxBytes = (6 * Limits.BatchBytes) + (Limits.BatchOperations * 1_000);

    /// <summary>Reads them all. Null as soon as the input is longer than any batch.</summary>
    /// <exception cref="UsageException">One of them is invalid. The message names its line.</exception>
    public static async Task<List<WriteOperation>?> ReadAsync(Stream input, CancellationToken cancellation)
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
        byte[]? key = null, value = null;
        var (ttlMs, condition) = (0L, WriteCondition.None);
        foreach (var field in operation.EnumerateObject())
        {
            switch (field.Name)
            {
                case "op":
                    kind = JsonFields.Text(field) switch
                    {
                        "put" => WriteKind.Put,
                        "delete" => WriteKind.Delete,
                        var other => throw new FormatException($"\"op\" must be \"put\" or \"delete\", not \"{JsonFields.Shown(other)}\""),
                    };
                    break;
                case "key":
                    key = JsonFields.Bytes(field);
                    break;
                case "value":
                    value = JsonFields.Bytes(field);
                    break;
                case "ttl":
                    if (!DurationText.TryParse(JsonFields.Text(field), out ttlMs) || ttlMs == 0)
                        throw new FormatException("\"ttl\" must be a duration such as \"30s\" or \"7d\"");
                    break;
                case "if_absent" when condition == WriteCondition.None:
                    if (field.Value.ValueKind is not (JsonValueKind.True or JsonValueKind.False))
                        throw new FormatException("\"if_absent\" must be true or false");
                    if (field.Value.GetBoolean()) condition = WriteCondition.IfAbsent;
                    break;
                case "if_version" when condition == WriteCondition.None:
                    if (!Conditions.TryParse(JsonFields.Text(field), out condition)) throw new FormatException($"\"if_version\" must be {Conditions.Expected}");
                    break;
                case "if_absent" or "if_version":
                    throw new FormatException("\"if_absent\" and \"if_version\" cannot be used together");
                default:
                    throw JsonFields.Unknown(field, "op, key, value, ttl, if_absent, if_version");
            }
        }

        return Checked(kind, key, value, ttlMs, condition);
    }

    private static WriteOperation Checked(WriteKind? kind, byte[]? key, byte[]? value, long ttlMs, WriteCondition condition)
    {
        if (kind is not { } known) throw new FormatException("\"op\" is missing");
        key = JsonFields.RequiredKey(key);
        if (known == WriteKind.Put) value = JsonFields.RequiredValue(value);
        else if (value is not null || ttlMs != 0) throw new FormatException("a delete has neither \"value\" nor \"ttl\"");
        return new WriteOperation(known, key, value, (ulong)ttlMs, condition);
    }
}
