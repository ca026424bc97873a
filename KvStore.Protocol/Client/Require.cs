using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>The argument checks that a client makes before it sends a request.</summary>
internal static class Require
{
    public static void Record(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        Key(key, Outcome.NotApplied);
        if (value.Length > Limits.ValueBytes)
            throw new KvException(KvError.TooLarge, $"a value of {value.Length} bytes is longer than {Limits.ValueBytes}", Outcome.NotApplied);
    }

    public static void Operation(in WriteOperation operation)
    {
        Record(operation.Key, operation.Value);
        if (operation is { TtlMs: > 0, ExpiresAtMs: > 0 })
            throw new KvException(KvError.InvalidRequest, "an operation has both TtlMs and ExpiresAtMs: set only one of them", Outcome.NotApplied);
        if (operation.Lease != 0 && operation is { TtlMs: > 0 } or { ExpiresAtMs: > 0 })
            throw new KvException(KvError.InvalidRequest, "a record has a lease or an expiry, not both: set only one of them", Outcome.NotApplied);
    }

    /// <returns>The size of the keys and values together.</returns>
    public static int Batch(ReadOnlySpan<WriteOperation> operations)
    {
        if (operations.Length is 0 or > Limits.BatchOperations)
            throw new KvException(
                operations.Length == 0 ? KvError.InvalidRequest : KvError.TooLarge, $"a batch has 1 to {Limits.BatchOperations} operations",
                Outcome.NotApplied);
        var size = 0L;
        foreach (ref readonly var operation in operations)
        {
            Operation(operation);
            size += operation.Key.Length + operation.Value.Length;
        }

        if (operations.Length > 1 && size > Limits.BatchBytes)
            throw new KvException(KvError.TooLarge, $"a batch of {size} bytes is above {Limits.BatchBytes}", Outcome.NotApplied);
        return (int)size;
    }

    /// <summary>For a method that sets the condition itself.</summary>
    public static void NoCondition(in WriteOptions options)
    {
        if (options.Mode == WriteMode.Fast || options.Condition.Kind != ConditionKind.None)
            throw new KvException(KvError.InvalidRequest, "this is a strong write with its own condition: leave Mode and Condition out", Outcome.NotApplied);
    }

    public static void LeaseTtl(TimeSpan ttl)
    {
        if (ttl.TotalMilliseconds is < Limits.ShortestLeaseMs or > Limits.LongestLeaseMs)
            throw new KvException(KvError.InvalidRequest, Limits.LeaseTtlRule, Outcome.NotApplied);
    }

    /// <summary>A missing answer must not pass for an absent key.</summary>
    public static void AllAnswers(int answers, int questions, Outcome outcome)
    {
        if (answers != questions) throw new KvException(KvError.ProtocolViolation, $"{answers} answers to {questions} questions", outcome);
    }

    /// <summary>For a result that <see cref="KvClient"/> never returns, but a mock does until it is set up.</summary>
    public static InvalidOperationException NoResult(string method) => new(
        $"{nameof(IKvClient)}.{method} has returned no result. If the client is a mock, set up that method");

    public static void Key(ReadOnlyMemory<byte> key, Outcome outcome)
    {
        if (RequestFault.OfKey(key.Span) is { } fault) throw new KvException(fault.Code, fault.Message, outcome);
    }

    /// <summary>Returns the positions of the valid keys. The others get their error as their result.</summary>
    public static List<int> EachKey(IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadResult[] results)
    {
        var valid = new List<int>(keys.Count);
        for (var place = 0; place < keys.Count; place++)
        {
            try
            {
                Key(keys[place], Outcome.None);
                valid.Add(place);
            }
            catch (KvException exception)
            {
                results[place] = ReadResult.Failed(exception);
            }
        }

        return valid;
    }

    public static void Endpoint(string endpoint)
    {
        try
        {
            NodeAddress.Parse(endpoint);
        }
        catch (FormatException exception)
        {
            throw new KvException(KvError.InvalidRequest, exception.Message);
        }
    }
}
