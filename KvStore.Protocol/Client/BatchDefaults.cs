using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>Applies the time to live, lease, condition and flag in a batch's options to each operation that has none of its own.</summary>
internal static class BatchDefaults
{
    /// <returns>The same operations if the options have none of these, else a copy.</returns>
    /// <exception cref="KvException">The options have a time to live or a lease, and the batch has no put.</exception>
    public static ReadOnlyMemory<WriteOperation> Apply(ReadOnlyMemory<WriteOperation> operations, in WriteOptions options)
    {
        if (options is { TtlMs: 0, Lease: 0, KeepsTtl: false, ReturnsPrevious: false }
            && options.Condition.Kind == ConditionKind.None)
            return operations;
        var completed = operations.ToArray();
        if (options.TtlMs > 0 && !Array.Exists(completed, operation => operation.Kind is WriteKind.Put or WriteKind.Add))
            throw new KvException(KvError.InvalidRequest, "only a put has a time to live, and this batch has no put", Outcome.NotApplied);
        if (options.Lease != 0 && !Array.Exists(completed, operation => operation.Kind == WriteKind.Put))
            throw new KvException(KvError.InvalidRequest, "only a put attaches a key to a lease, and this batch has no put", Outcome.NotApplied);
        if (options.KeepsTtl && !Array.Exists(completed, operation => operation.Kind == WriteKind.Put))
        {
            throw new KvException(
                KvError.InvalidRequest, "only a put keeps an expiry, and this batch has no put", Outcome.NotApplied);
        }

        foreach (ref var operation in completed.AsSpan())
        {
            if (operation.Kind is WriteKind.Grant or WriteKind.Revoke or WriteKind.Renew) continue;
            if (operation is { Kind: WriteKind.Put or WriteKind.Add, TtlMs: 0, ExpiresAtMs: 0, Lease: 0 }
                && !operation.KeepsTtl)
            {
                operation = operation.Kind == WriteKind.Put
                    ? operation with { TtlMs = options.TtlMs, Lease = options.Lease, KeepsTtl = options.KeepsTtl }
                    : operation with { TtlMs = options.TtlMs };
            }

            if (operation.Condition.Kind == ConditionKind.None) operation = operation with { Condition = options.Condition };
            if (options.ReturnsPrevious) operation = operation with { ReturnsPrevious = true };
            Require.Operation(operation);
        }

        return completed;
    }
}
