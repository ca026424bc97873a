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

    public static void Key(ReadOnlyMemory<byte> key, Outcome outcome)
    {
        if (RequestFault.OfKey(key.Span) is { } fault) throw new KvException(fault.Code, fault.Message, outcome);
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
