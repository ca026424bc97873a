using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// A write request that is read in place, without copies or allocations. Valid as long as the body. The layout is at <see cref="WriteRequest"/>.
/// <c>foreach</c> gives the operations, whose structure <see cref="Decode"/> has checked.
/// </summary>
internal readonly ref partial struct WriteRequestView
{
    private WriteRequestView(
        ReadOnlySpan<byte> encoded, WriteMode mode, bool perPartition, int count, ReadOnlySpan<byte> requestId, ReadOnlySpan<byte> operations)
    {
        Encoded = encoded;
        Mode = mode;
        PerPartition = perPartition;
        Count = count;
        RequestId = requestId;
        Operations = operations;
    }

    /// <summary>The whole body.</summary>
    public ReadOnlySpan<byte> Encoded { get; }

    public WriteMode Mode { get; }

    public bool PerPartition { get; }

    public int Count { get; }

    /// <summary>An encoded <see cref="IdempotencyId"/>; empty = none.</summary>
    public ReadOnlySpan<byte> RequestId { get; }

    /// <summary>The bytes of all operations.</summary>
    public ReadOnlySpan<byte> Operations { get; }

    /// <summary>The first operation. Most requests have only this one.</summary>
    public WriteOperationView First
    {
        get
        {
            var operations = GetEnumerator();
            operations.MoveNext();
            return operations.Current;
        }
    }

    /// <exception cref="WireException">Truncated or malformed, or an operation is unknown. <see cref="Check()"/> checks the limits.</exception>
    public static WriteRequestView Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var mode = reader.ReadWriteMode();
        var perPartition = reader.ReadBool();
        var count = reader.ReadCount(WriteOperationView.HeadBytes);
        if (count == 0) throw new WireException(WireError.Malformed, "a write without an operation");
        var requestId = reader.ReadBytes8();
        var operations = reader.ReadBytes(reader.Remaining);
        var rest = operations;
        for (var i = 0; i < count; i++)
        {
            if (!WriteOperationView.TryTake(ref rest, out var operation)) throw new WireException(WireError.Truncated, "a write ends within an operation");
            if (!operation.IsKnown) throw new WireException(WireError.Malformed, $"this release does not know {operation.Unknown}") { Operation = i };
        }

        new WireReader(rest).End();
        return new WriteRequestView(body, mode, perPartition, count, requestId, operations);
    }

    /// <summary>Checks the request against the contract: the limits, and that only strong writes have conditions. Null if nothing is wrong.</summary>
    public RequestFault? Check()
    {
        if (Count > Limits.BatchOperations) return RequestFault.TooLarge($"{Count} operations are more than {Limits.BatchOperations}: send several batches");
        if (RequestId.Length > Limits.RequestIdBytes)
            return RequestFault.TooLarge($"a request id of {RequestId.Length} bytes is longer than {Limits.RequestIdBytes}");
        if (RequestId.Length > 0 && !IdempotencyId.HasLength(RequestId.Length))
            return RequestFault.Invalid("a request id is its expiry, in 8 bytes, and at least one byte more");
        if (RequestId.Length > 0 && Mode != WriteMode.Strong) return RequestFault.Invalid("a request id needs a strong write");
        long total = 0;
        var position = 0;
        foreach (var operation in this)
        {
            if (Check(operation) is { } fault) return fault with { Operation = position };
            total += operation.Key.Length + operation.Value.Length;
            position++;
        }

        if (Count > 1 && GetEnumerator().MixLeases) return RequestFault.Invalid("a batch concerns at most one lease: send a batch for each");
        return Count > 1 && total > Limits.BatchBytes
            ? RequestFault.TooLarge($"a batch of {total} bytes is larger than {Limits.BatchBytes}: send several")
            : null;
    }

    public WriteOperations GetEnumerator() => new(Count, Operations);

    private RequestFault? Check(in WriteOperationView operation)
    {
        if (RequestFault.OfKey(operation.Key) is { } fault) return fault;
        if (operation.Value.Length > Limits.ValueBytes)
            return RequestFault.TooLarge($"a value of {operation.Value.Length} bytes is longer than {Limits.ValueBytes}");
        if (operation.Kind == WriteOperationView.DeleteRange) return RequestFault.Invalid($"operation {(byte)operation.Kind} is not for clients");
        if (operation.Fault is { } contradiction) return RequestFault.Invalid(contradiction);
        if (operation.Kind == WriteKind.Grant && (!operation.Owner.IsEmpty || operation.Number > Limits.LongestLeaseMs))
            return RequestFault.Invalid(Limits.LeaseTtlRule);
        if ((operation.Kind == WriteKind.Expire || operation.KeepsTtl) && Mode != WriteMode.Strong)
            return RequestFault.Invalid("only a strong write can change or keep the expiry of a record");
        if (operation.ReadsState && Mode != WriteMode.Strong) return RequestFault.Invalid("add, leases and previous values need a strong write");
        if (operation.Kind == WriteKind.Check && Mode != WriteMode.Strong) return RequestFault.Invalid("a check needs a strong write");
        if ((operation.Flags & OperationFlags.Expiry) != 0 && operation.ExpiryMs == 0) return RequestFault.Invalid("a time to live is at least 1 ms");
        return operation.ConditionKind != ConditionKind.None && Mode != WriteMode.Strong ? RequestFault.Invalid("a condition needs a strong write") : null;
    }
}
