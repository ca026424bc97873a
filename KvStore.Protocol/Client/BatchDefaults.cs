using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>Applies the time to live and the condition in a batch's options to each operation that has none of its own.</summary>
internal static class BatchDefaults
{
    /// <returns>The same operations if the options have neither, else a copy.</returns>
    /// <exception cref="KvException">The options have a time to live, and the batch has no put.</exception>
    public static ReadOnlyMemory<WriteOperation> Apply(ReadOnlyMemory<WriteOperation> operations, in WriteOptions options)
    {
        if (options is { TtlMs: 0, Condition.Kind: ConditionKind.None }) return operations;
        var completed = operations.ToArray();
        if (options.TtlMs > 0 && !Array.Exists(completed, operation => operation.Kind == WriteKind.Put))
            throw new KvException(KvError.InvalidRequest, "only a put has a time to live, and this batch has no put", Outcome.NotApplied);
        foreach (ref var operation in completed.AsSpan())
        {
            if (operation is { Kind: WriteKind.Put, TtlMs: 0, ExpiresAtMs: 0 }) operation = operation with { TtlMs = options.TtlMs };
            if (operation.Condition.Kind == ConditionKind.None) operation = operation with { Condition = options.Condition };
        }

        return completed;
    }
}
