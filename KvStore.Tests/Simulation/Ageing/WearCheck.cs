using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>Gives the bytes, syncs and renames of each disk a budget for a quiet hour.</summary>
/// <remarks>
/// Skipped hours show what the rounds of garbage collection cost. They lack what a node does each second, so lived
/// seconds are scaled to an hour.
/// </remarks>
internal sealed class WearCheck(SimCluster cluster)
{
    private const string Prefix = SimulationRun.LastWritesPrefix + "/quiet/";
    private const int HourSeconds = 3_600;
    private const int SkippedHours = 2;
    private const int MaxLivedSeconds = 120;

    private static readonly Wear s_idle = new(Bytes: 20 << 20, Syncs: 3_000, Renames: 0);
    private static readonly Wear s_putEachSecond = new(Bytes: 100 << 20, Syncs: 15_000, Renames: 0);
    private static readonly Wear s_expiringKeys = new(Bytes: 4 << 20, Syncs: 200, Renames: 30);

    public int Hours { get; private set; }

    public IEnumerable<string> Problems()
    {
        for (; Hours < SkippedHours; Hours++)
            foreach (var problem in Exceeding("expiring keys", s_expiringKeys, Measure(SkipHour))) yield return problem;
        var busy = LivedHour(
            s_putEachSecond, seconds: 4, () => cluster.Write(WriteOperation.Put(Prefix, $"{cluster.TrueMs()}")));
        foreach (var problem in Exceeding("a put each second", s_putEachSecond, busy)) yield return problem;

        // An idle node probes its disk about every ten seconds.
        foreach (var problem in Exceeding("no request", s_idle, LivedHour(s_idle, seconds: 12))) yield return problem;
    }

    private IEnumerable<string> Exceeding(string load, Wear budget, Wear[] hour)
    {
        cluster.Timeline.Add($"{cluster.World.NowNs / 1_000_000} ms an hour with {load}: {string.Join("; ", hour)}");
        foreach (var (host, wear) in cluster.Hosts.Zip(hour))
        {
            if (!budget.Covers(wear))
                yield return $"an hour with {load} costs n{host.Id} {wear}; the budget is {budget}";
        }
    }

    private void SkipHour()
    {
        for (var round = 0; round < HourSeconds * 1_000 / cluster.Options.GcHorizonIntervalMs; round++)
        {
            cluster.Write(Enumerable.Range(0, 5)
                .Select(n => WriteOperation.Put($"{Prefix}{Hours}/{round}/{n}", "1") with { TtlMs = 60_000 }));
            cluster.PassRound();
        }
    }

    /// <summary>
    /// Scales a sample to an hour. It repeats one that exceeds the budget, because a single new WAL segment or change
    /// of primary counts as hundreds.
    /// </summary>
    private Wear[] LivedHour(Wear budget, int seconds, Action? eachSecond = null)
    {
        for (var lived = seconds; ; lived += seconds)
        {
            var hour = Array.ConvertAll(Measure(Live), wear => wear.Times(HourSeconds / seconds));
            if (lived >= MaxLivedSeconds || hour.All(budget.Covers)) return hour;
        }

        void Live()
        {
            for (var second = 0; second < seconds; second++)
            {
                eachSecond?.Invoke();
                cluster.World.RunFor(AgedCluster.SecondNs);
            }
        }
    }

    private Wear[] Measure(Action work)
    {
        var before = cluster.Hosts.Select(host => Wear.Of(host.Disk)).ToList();
        work();
        return [.. cluster.Hosts.Zip(before, (host, old) => Wear.Of(host.Disk).Minus(old))];
    }

    private readonly record struct Wear(long Bytes, long Syncs, long Renames)
    {
        public static Wear Of(SimDisk disk) => new(
            disk.BytesWritten,
            disk.Count(DiskCall.DataSync) + disk.Count(DiskCall.SyncDirectory),
            disk.Count(DiskCall.Rename));

        public bool Covers(Wear other) => other.Bytes <= Bytes && other.Syncs <= Syncs && other.Renames <= Renames;

        public Wear Minus(Wear other) => new(Bytes - other.Bytes, Syncs - other.Syncs, Renames - other.Renames);

        public Wear Times(int factor) => new(Bytes * factor, Syncs * factor, Renames * factor);

        public override string ToString() => $"{Bytes} bytes, {Syncs} syncs, {Renames} renames";
    }
}
