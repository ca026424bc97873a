using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Snapshots;

/// <summary>Takes some records of a partition. Any thread, and several at a time.</summary>
/// <param name="attempt">A greater one replaces everything that came before of this partition.</param>
internal delegate void PartTaker(ushort partition, ushort attempt, uint number, ReadOnlySpan<byte> records);

/// <summary>Reads all partitions of a cluster, each as of one moment, a few at the same time.</summary>
internal sealed class ClusterExport(KvClient client, int partitions, BulkRetry retry, PartTaker take)
{
    private const int AtOnce = 4;

    private long _bytes;
    private int _copied;

    /// <summary>The progress, for <see cref="Output.Progress"/>.</summary>
    public (long Bytes, double Share) Done => (Interlocked.Read(ref _bytes), (double)Volatile.Read(ref _copied) / partitions);

    /// <exception cref="KvException">A partition cannot be read.</exception>
    /// <exception cref="OperationCanceledException">Given up.</exception>
    public async Task<SnapshotPartition[]> RunAsync(CancellationToken cancellation)
    {
        var copied = new SnapshotPartition[partitions];
        var options = new ParallelOptions { MaxDegreeOfParallelism = AtOnce, CancellationToken = cancellation };
        await Parallel.ForAsync(0, partitions, options, async (partition, token) =>
        {
            // If the serving node fails, the export of the partition restarts, because parts of two exports would be inconsistent.
            copied[partition] = await retry.RunAsync(attempt => ExportAsync((ushort)partition, attempt, token), token);
            Interlocked.Increment(ref _copied);
        });
        return copied;
    }

    private async Task<SnapshotPartition> ExportAsync(ushort partition, ushort attempt, CancellationToken cancellation)
    {
        try
        {
            return await TryExportAsync(partition, attempt, cancellation);
        }
        catch (KvException lost) when (lost.Code == KvError.NotFound)
        {
            // NotFound would suggest a missing key to the user.
            throw new KvException(KvError.ConnectionLost, $"partition {partition}: {lost.Message}");
        }
    }

    /// <summary>The next part is prefetched while one is processed.</summary>
    private async Task<SnapshotPartition> TryExportAsync(ushort partition, ushort attempt, CancellationToken cancellation)
    {
        var tally = default(SnapshotTally);
        var parts = 0u;
        var request = new ExportRequest(partition);
        for (var pending = client.Admin.ExportAsync(request, cancellation: cancellation).AsTask(); ;)
        {
            var part = await pending;
            request = request with { Node = part.Node, Copy = part.Copy, Number = request.Number + 1 };
            if (part.More) pending = client.Admin.ExportAsync(request, cancellation: cancellation).AsTask();
            if (part.Records.Length > 0)
            {
                tally += SnapshotTally.Of(part.Records.Span);
                take(partition, attempt, parts++, part.Records.Span);
                Interlocked.Add(ref _bytes, part.Records.Length);
            }

            if (!part.More) return new SnapshotPartition(attempt, parts, part.Term, part.Index, tally);
        }
    }
}
