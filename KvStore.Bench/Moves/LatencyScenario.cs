using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Moves;

/// <summary>What clients notice while data moves: strong puts at 40 % of what the cluster can do, before each move and during it.</summary>
internal sealed class LatencyScenario(KvdCluster cluster, KeySpace keys, TextWriter progress)
{
    private const int CapacityClients = 64;
    private const double Share = 0.4;
    private const double MaxTimesSlower = 2;

    /// <summary>The duration of the baseline before each move, and of the capacity measurement.</summary>
    public required TimeSpan Quiet { get; init; }

    /// <summary>A node joins, leaves, joins, and so on.</summary>
    public required int Moves { get; init; }

    public async Task<IReadOnlyList<ReportRow>> RunAsync(CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.Multiplexed);
        await target.ConnectAsync(PacedLoad.Clients, cancellation);
        LoadResult capacity = await ClosedLoop.MeasureAsync(
            target, keys, LoadOperation.StrongPut, CapacityClients, new LoadTiming(TimeSpan.FromSeconds(2), Quiet), () => cluster.CpuSeconds);
        double rate = Share * capacity.OperationsPerSecond;
        progress.WriteLine(FormattableString.Invariant($"capacity {capacity.OperationsPerSecond:0} strong puts a second, load {rate:0}"));

        var before = new List<PacedResult>();
        var during = new List<PacedResult>();
        for (int move = 0; move < Moves; move++)
        {
            bool joins = move % 2 == 0;
            before.Add(await LoadAsync(target, rate, Task.Delay(Quiet, cancellation)));
            during.Add(await LoadAsync(target, rate, MoveAsync(joins, cancellation)));
            progress.WriteLine($"{Describe(before[^1])} before; {Describe(during[^1])} while a node {(joins ? "joins" : "leaves")}");
            if (!joins)
                await cluster.ForgetNewcomerAsync();
        }
        return
        [
            new("moves: p99 of strong puts, during moves and before", Median(during), null, Median(before), "ms", Goal.AtMost(MaxTimesSlower))
            {
                Details = new Dictionary<string, object> { ["per_second"] = rate },
            },
            new("moves: failed strong puts", during.Sum(static result => result.Failures), null, null, "", Goal.AtMost(0)),
        ];
    }

    private Task<PacedResult> LoadAsync(ILoadTarget target, double rate, Task end) =>
        new PacedLoad(target, keys, LoadOperation.StrongPut, rate).RunAsync(end);

    private Task MoveAsync(bool joins, CancellationToken cancellation) =>
        DataMove.RunAsync(cluster, () => joins ? cluster.JoinAsync(cancellation) : cluster.LeaveAsync(cancellation), static () => { }, cancellation);

    private static double Median(List<PacedResult> results) => Statistics.Median(results.Select(static result => result.P99Ms));

    private static string Describe(PacedResult result) =>
        FormattableString.Invariant($"{result.Operations} puts, p50 {result.P50Ms:0.00} ms, p99 {result.P99Ms:0.00} ms");
}
