using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>Strong puts and quorum gets in the first seconds in which one disk of three is slow, or stalls.</summary>
internal sealed class BadDiskPart(Testbed bed)
{
    private const double StallSeconds = 0.4;

    private readonly LoadOperation[] _operations =
        [.. new[] { LoadOperation.StrongPut, LoadOperation.QuorumGet }.Where(bed.Clients.Supports)];

    /// <summary>The other stores have twice the windows, so theirs are shorter.</summary>
    private readonly int _seconds = bed.IsNative ? 4 : 2;

    private Samples[] _healthy = [];

    public static Task RunAsync(Testbed bed) => new BadDiskPart(bed).RunAsync();

    private async Task RunAsync()
    {
        await bed.SettleAsync(0.3);
        _healthy = await MeasureAsync(bed.WaitAsync(_seconds));
        foreach ((int index, Samples samples) in _healthy.Index())
            bed.ReportLatency($"{NameOf(index)}, healthy disks", samples);
        if (bed.IsNative)
        {
            // Each fault hits another node, because the last one may have handed its partitions over.
            await MeasureFaultsAsync("one", static fault => fault);
            return;
        }
        int leader = await bed.FindLeaderAsync();
        await MeasureFaultsAsync("a follower's", _ => (leader + 1) % ServerCluster.Servers);
        await MeasureFaultsAsync("the leader's", _ => leader);
    }

    private async Task MeasureFaultsAsync(string whose, Func<int, int> serverOf)
    {
        (string Name, Func<EmulatedDisk, Task> Run)[] faults =
        [
            ("stalls", StallAsync),
            ("takes 20 ms", disk => SlowDownAsync(disk, 20)),
            ("takes 100 ms", disk => SlowDownAsync(disk, 100)),
        ];
        for (int fault = 0; fault < faults.Length; fault++)
        {
            Samples[] all = await MeasureAsync(faults[fault].Run(bed.Hosts.Disks[serverOf(fault)]));
            bed.Hosts.Use(Profile.Cloud);
            foreach ((int index, Samples samples) in all.Index())
                bed.ReportSlowdown($"{NameOf(index)}, {whose} disk {faults[fault].Name}", samples, _healthy[index], 0.99, 2);

            // The disk's server catches up, so that only one is behind at a time.
            await bed.SettleAsync(0.2);
        }
    }

    private Task SlowDownAsync(EmulatedDisk disk, double writeMs)
    {
        disk.Use(Profile.Cloud.Disk with { WriteMs = writeMs });
        return bed.WaitAsync(_seconds);
    }

    private async Task StallAsync(EmulatedDisk disk)
    {
        for (int second = 0; second < _seconds; second += 2)
        {
            await bed.WaitAsync(1);
            disk.Stall(bed.Window(StallSeconds).TotalMilliseconds);
            await bed.WaitAsync(1);
        }
    }

    private Task<Samples[]> MeasureAsync(Task end) => bed.MeasureAsync(() =>
        Task.WhenAll(_operations.Select(operation => bed.Clients.Loop(operation, Testbed.ProbeRate).RunAsync(end))));

    private string NameOf(int index) => _operations[index] == LoadOperation.StrongPut ? "strong put" : "quorum get";
}
