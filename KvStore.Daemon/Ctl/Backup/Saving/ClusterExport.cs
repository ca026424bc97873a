using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>Takes some records of a partition. Any thread, and several at a time.</summary>
/// <param name="attempt">A greater one replaces everything that came before of this partition.</param>
internal delegate void PartTaker(ushort partition, ushort attempt, uint number, ReadOnlySpan<byte> records);

/// <summary>Reads all partitions of a cluster, each as of one moment, a few at the same time.</summary>
internal sealed class ClusterExport(KvClient client, int partitions, PartTaker take)
{
    private const int AtOnce = 4;

    private readonly ushort[] _attempts = new ushort[partitions];
    private long _bytes;
    private int _copied;

    /// <summary>The progress, for <see cref="Output.ProgressBar"/>.</summary>
    public (long Bytes, double Share) Done => (Interlocked.Read(ref _bytes), (double)Volatile.Read(ref _copied) / partitions);

    /// <summary>Reads each partition at a moment of its own. If its node fails, only that partition begins again.</summary>
    /// <param name="pin">Pins a partition for each attempt. Without it, the first request does that.</param>
    /// <exception cref="KvException">A partition cannot be read.</exception>
    public Task<SnapshotPartition[]> RunAsync(BulkRetry retry, Func<ushort, Task<CutReply>>? pin, CancellationToken cancellation) =>
        ForAllAsync(
            (partition, token) => retry.RunAsync(
                async _ => await ExportAsync(partition, pin is null ? default : await pin(partition), token), token),
            cancellation);

    /// <summary>Reads the exports of a cut. None can begin again, because it would be of another moment.</summary>
    /// <exception cref="KvException">The cut is lost.</exception>
    public Task<SnapshotPartition[]> RunAsync(IReadOnlyList<CutReply> pins, CancellationToken cancellation) =>
        ForAllAsync((partition, token) => ExportAsync(partition, pins[partition], token), cancellation);

    private async Task<SnapshotPartition[]> ForAllAsync(
        Func<ushort, CancellationToken, Task<SnapshotPartition>> export, CancellationToken cancellation)
    {
        var copied = new SnapshotPartition[partitions];
        var options = new ParallelOptions { MaxDegreeOfParallelism = AtOnce, CancellationToken = cancellation };
        Volatile.Write(ref _copied, 0);
        await Parallel.ForAsync(0, partitions, options, async (partition, token) =>
        {
            copied[partition] = await export((ushort)partition, token);
            Interlocked.Increment(ref _copied);
        });
        return copied;
    }

    private async Task<SnapshotPartition> ExportAsync(ushort partition, CutReply pin, CancellationToken cancellation)
    {
        try
        {
            return (await TryExportAsync(partition, pin, cancellation)).With(pin);
        }
        catch (KvException lost) when (lost.Code == KvError.NotFound)
        {
            // NotFound would suggest a missing key to the user.
            throw new KvException(KvError.ConnectionLost, $"partition {partition}: {lost.Message}");
        }
    }

    /// <summary>The next part is prefetched while one is processed.</summary>
    private async Task<SnapshotPartition> TryExportAsync(ushort partition, CutReply pin, CancellationToken cancellation)
    {
        var tally = default(SnapshotTally);
        var parts = 0u;
        var attempt = ++_attempts[partition];
        var request = new ExportRequest(partition, pin.Node, pin.Export);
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
