using System.Text;
using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>A cached listing of ten keys, alone and beside three clients that scan records from the disks.</summary>
internal static class ColdScansPart
{
    private const int ListingsPerSecond = 40;
    private const int Scanners = 3;
    private const int KeysOfScan = 100;

    public static async Task RunAsync(Testbed bed, Records bulk)
    {
        var cluster = (KvdCluster)bed.Cluster;
        await using var lister = new KvdStoreClient(await cluster.ConnectAsync(bed.Cancellation));
        await using var scanner = new KvdStoreClient(await cluster.ConnectAsync(bed.Cancellation));
        foreach (EmulatedDisk disk in bed.Hosts.Disks)
            disk.DropCache();
        await ListUntilAsync(Task.Delay(300, bed.Cancellation));
        Samples alone = await ListUntilAsync(bed.WaitAsync(1));
        bed.ReportLatency("cached listing, alone", alone);

        // Each range is read once. The newer half of the records may still be in the memtable.
        int[] ranges = [.. Enumerable.Range(0, bulk.Count / 2 / KeysOfScan).Shuffle()];
        int next = -1;
        var scans = new LoadGenerator(
            new LoadSchedule(Scanners) { Ops = ranges.Length, Duration = bed.Window(2) },
            (int _, ref LoadRandom _) => ListAsync(scanner, NextPrefix(), KeysOfScan),
            static _ => null);
        long readsBefore = Reads();
        Samples beside = await ListUntilAsync(scans.RunAsync(bed.Cancellation));
        bed.Cancellation.ThrowIfCancellationRequested();
        bed.ReportSlowdown("cached listing, beside three cold scans", beside, alone, 0.5, 2);
        bed.Report("cold scan: median", scans.Latencies.QuantileNs(0.5) / 1e6, "ms");
        bed.Report("cold scan: disk reads", (double)(Reads() - readsBefore) / scans.Latencies.Count, "reads");

        ReadOnlyMemory<byte> NextPrefix() => bulk.Key(ranges[Interlocked.Increment(ref next)] * KeysOfScan)[..^2];

        long Reads() => bed.Hosts.Emulators.Sum(static each => each.State.Reads);

        Task<Samples> ListUntilAsync(Task end) =>
            bed.MeasureAsync(() => new OpenLoop(ListingsPerSecond, ListCachedAsync).RunAsync(end));

        async ValueTask<Answer> ListCachedAsync()
        {
            await ListAsync(lister, Records.Small.Key(0)[..^1], 10);
            return Answer.Succeeded;
        }
    }

    private static async ValueTask ListAsync(KvdStoreClient client, ReadOnlyMemory<byte> prefix, int keys)
    {
        (int count, _) = await client.ListAsync(Encoding.ASCII.GetString(prefix.Span), limit: 1000, start: null);
        if (count != keys)
            throw new LoadFailedException($"a listing has {count} keys instead of {keys}");
    }
}
