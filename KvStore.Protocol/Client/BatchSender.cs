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
    /// Retries the parts of a batch that were refused for lack of a quorum. The refusing node may itself be cut off, so, as with a single write, two other
    /// nodes are tried first.
    /// </summary>
    public async ValueTask AskOthersAsync(ReadOnlyMemory<WriteOperation> operations, WriteResult[] results)
    {
        for (var opinions = 0; opinions < RetryPolicy.SecondOpinions && !deadline.IsOver; opinions++)
        {
            int[] refused =
            [
                .. Enumerable.Range(0, results.Length)
                    .Where(i => results[i] is { Outcome: Outcome.NotApplied, Retryable: true, Error: KvError.Unavailable or KvError.NoQuorum }),
            ];
            if (refused.Length == 0) return;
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
}
