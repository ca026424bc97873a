using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// Reads a record, changes it, and writes it back if its revision is still the same. Only a write that certainly had no effect leads to another attempt. The
/// client retries each write under its idempotency id, so a lost reply cannot apply the change twice.
/// </summary>
internal static class UpdateLoop
{
    public static async ValueTask<T> RunAsync<T>(
        IKvClient client, ReadOnlyMemory<byte> key, Func<ReadResult, T> update, Func<T, ReadOnlyMemory<byte>> encode, WriteOptions options,
        CancellationToken cancellation)
    {
        Require.NoCondition(options);
        if (!options.RequestId.IsNone)
            throw new KvException(KvError.InvalidRequest, "each attempt of an update needs its own idempotency id: leave RequestId out", Outcome.NotApplied);
        var deadline = client is KvClient real ? real.DeadlineOf(options.Timeout)
            : Deadline.After(options.Timeout == TimeSpan.Zero ? KvClientOptions.DefaultTimeout : options.Timeout);
        var backoff = new Backoff(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(128));
        while (true)
        {
            // Each request has the whole timeout. A write with only the rest of it would too often end with an unknown outcome.
            var read = await KvCancelledException.Translate(ReadAsync(client, key, options, cancellation), cancellation).ConfigureAwait(false);
            var value = update(read);
            try
            {
                await client.BatchAsync([Replacement(key, read, encode(value), options)], options, cancellation).ConfigureAwait(false);
                return value;
            }
            catch (KvException failure) when (failure is { Code: KvError.ConditionFailed, Outcome: Outcome.NotApplied })
            {
                if (deadline.IsOver)
                    throw new KvException(failure.Code, $"other clients changed '{(KvBytes)key}' during every attempt to update it", failure.Outcome)
                    {
                        Retryable = true,
                        Advice = "try again with a longer timeout, or use a lock or a counter",
                    };
            }

            // The next read reports a cancellation, with its outcome.
            var pauseMs = Random.Shared.Next((int)backoff.Next().TotalMilliseconds + 1);
            await Task.Delay(pauseMs, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async ValueTask<ReadResult> ReadAsync(IKvClient client, ReadOnlyMemory<byte> key, WriteOptions options, CancellationToken cancellation)
    {
        try
        {
            return await client.GetAsync(key, ReadOptions.Quorum with { Timeout = options.Timeout, Trace = options.Trace }, cancellation).ConfigureAwait(false);
        }
        catch (KvException failure)
        {
            throw failure.As(Outcome.NotApplied);
        }
    }

    private static WriteOperation Replacement(ReadOnlyMemory<byte> key, in ReadResult read, ReadOnlyMemory<byte> value, in WriteOptions options)
    {
        var put = new WriteOperation(WriteKind.Put, key, value, Condition: read.Found ? WriteCondition.IfRevision(read.Revision) : WriteCondition.IfAbsent);
        return read.Found && options is { TtlMs: 0, Lease: 0, KeepsTtl: false }
            ? put with { ExpiresAtMs = read.ExpiresAtMs ?? 0, Lease = read.Lease }
            : put;
    }
}
