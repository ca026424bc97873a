using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>Sends one batch of a client.</summary>
internal readonly struct BatchSender(
    KvClient client, Router router, RequestRunner runner, WriteOptions options, Deadline deadline, CancellationToken cancellation)
{
    public async ValueTask<WriteResult[]> SendAsync(ReadOnlyMemory<WriteOperation> operations, int size, bool perPartition)
    {
        var partition = perPartition ? null : router.PartitionOf(operations.Span[0].Key.Span);
        var body = new BatchWrite(operations, options.Mode, perPartition, client.IdFor(options, deadline), size);
        var results = await runner.RunAsync<BatchWrite, WriteResult[]>(
            body, WriteReply.Decode, new Target(partition, ToPrimary: true), deadline, options.Trace, cancellation).ConfigureAwait(false);
        Require.AllAnswers(results.Length, operations.Length, Outcome.Unknown);
        return results;
    }

    /// <summary>
    /// Retries the refused parts of a batch, as <see cref="RetryPolicy"/> does for a single write. A node that sees no
    /// quorum may itself be cut off, so two others are tried. Under overload, the client backs off.
    /// </summary>
    public async ValueTask RetryPartsAsync(ReadOnlyMemory<WriteOperation> operations, WriteResult[] results)
    {
        var policy = new RetryPolicy(hasEffect: true);
        for (var retries = 0; !deadline.IsOver; retries++)
        {
            int[] refused = [.. Enumerable.Range(0, results.Length).Where(i => MayPass(results[i], retries))];
            if (refused.Length == 0) return;
            if (refused.Any(i => results[i].Error == KvError.Overloaded))
            {
                var pauseMs = policy.NextPauseMs(isOverloaded: true);
                if (!policy.HasTimeAfter(pauseMs, deadline.RemainingMs, isOverloaded: true)) return;
                if (!await runner.TryPauseAsync(pauseMs, cancellation).ConfigureAwait(false)) return;
            }

            WriteOperation[] again = [.. refused.Select(i => operations.Span[i])];
            try
            {
                var size = again.Sum(operation => operation.Key.Length + operation.Value.Length);
                var answers = await SendAsync(again, size, perPartition: true).ConfigureAwait(false);
                for (var i = 0; i < refused.Length; i++) results[refused[i]] = answers[i];
            }
            catch (KvException failure)
            {
                if (failure.Outcome == Outcome.NotApplied) return;
                foreach (var i in refused)
                {
                    results[i] = results[i] with
                    {
                        Outcome = Outcome.Unknown,
                        Error = failure.Code,
                        Message = failure.Message,
                        Missing = failure.Missing,
                        Retryable = failure.Retryable,
                    };
                }
            }
        }
    }

    private static bool MayPass(in WriteResult part, int retries) => part is { Outcome: Outcome.NotApplied, Retryable: true }
        && (part.Error == KvError.Overloaded || (part.Error is KvError.Unavailable or KvError.NoQuorum && retries < RetryPolicy.SecondOpinions));
}
