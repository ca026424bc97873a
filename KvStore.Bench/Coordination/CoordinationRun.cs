using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>The parts of `coordination` that run once, on request. Each gets new clusters.</summary>
/// <param name="isQuick">Whether to use a tenth of the sizes, and short times.</param>
internal sealed class CoordinationRun(StoreCatalog stores, IReadOnlyList<string> names, bool isQuick)
{
    private const int Growth = 10;

    public static IReadOnlyList<string> Parts => ["memory", "unwatched", "keys", "leases", "services", "rollout"];

    /// <summary>The value of every put.</summary>
    public static ReadOnlyMemory<byte> Value { get; } = new byte[64];

    /// <summary>The time for requests in flight to arrive, before a figure is read.</summary>
    public static TimeSpan Settling => TimeSpan.FromSeconds(1);

    /// <summary>Makes the servers touch the memory that any load needs, so that it does not count as that of watchers or leases.</summary>
    public static async Task WarmUpAsync(Target target, CancellationToken cancellation)
    {
        await using var clients = new ClientGroup(target, cancellation);
        await clients.ResizeAsync(1);
        await clients.FillAsync(2_000, static number => $"warm/{number}");
    }

    public async Task RunAsync(string part, FleetReport report, CancellationToken cancellation)
    {
        foreach (string name in names)
        {
            if (part == "memory")
            {
                await using ServerCluster cluster = stores.Create(name);
                await cluster.StartAsync(cancellation);
                var target = new Target(name == "kvd" ? Target.Native : Target.Etcd, cluster);
                report.Add(target.Name, [await WatcherMemoryScenario.MeasureAsync(target, Size(1_000), cancellation)]);
            }
            else if (name == "kvd")
            {
                foreach (ReportRow row in await MeasureKvdAsync(part, cancellation))
                    report.Add(row);
            }
        }
    }

    private Task<IReadOnlyList<ReportRow>> MeasureKvdAsync(string part, CancellationToken cancellation) => part switch
    {
        "unwatched" => OnKvdAsync(watched => UnwatchedAsync(watched, cancellation), cancellation),
        "keys" => GrowAsync("keys", Size(10_000), WatchedKeysScenario.MeasureAsync, cancellation),
        "leases" => GrowAsync("leases", Size(1_000), LeaseScenario.MeasureAsync, cancellation),
        "rollout" => GrowAsync("instances", Size(10), RolloutScenario.MeasureAsync, cancellation),
        "services" => ServicesAsync(cancellation),
        _ => throw new ArgumentException($"unknown part '{part}'"),
    };

    private int Size(int full) => isQuick ? full / 10 : full;

    private async Task<T> OnKvdAsync<T>(Func<KvdCluster, Task<T>> measure, CancellationToken cancellation)
    {
        await using var cluster = (KvdCluster)stores.Create("kvd");
        await cluster.StartAsync(cancellation);
        return await measure(cluster);
    }

    private async Task<IReadOnlyList<ReportRow>> UnwatchedAsync(KvdCluster watched, CancellationToken cancellation)
    {
        await using KvdCluster plain = stores.CreateSecondKvd();
        await plain.StartAsync(cancellation);
        return await WatchCostScenario.UnwatchedAsync(watched, plain, isQuick ? 2 : 10, cancellation);
    }

    private async Task<IReadOnlyList<ReportRow>> ServicesAsync(CancellationToken cancellation)
    {
        var rows = new List<ReportRow>();
        foreach (int nodes in (int[])[3, 9])
        {
            await using KvdCluster cluster = stores.CreateSecuredKvd(nodes);
            await cluster.StartAsync(cancellation);
            rows.AddRange(await new ServiceReportScenario(cluster, Size(1_000), cancellation).MeasureAsync(isQuick ? 1 : 3));
        }
        return rows;
    }

    /// <summary>The limit of each cost at ten times the size is ten times the cost at the usual size.</summary>
    private async Task<IReadOnlyList<ReportRow>> GrowAsync(
        string what, int usual, Func<KvdCluster, int, CancellationToken, Task<IReadOnlyList<Cost>>> measure, CancellationToken cancellation)
    {
        IReadOnlyList<Cost> small = await OnKvdAsync(kvd => measure(kvd, usual, cancellation), cancellation);
        IReadOnlyList<Cost> large = await OnKvdAsync(kvd => measure(kvd, Growth * usual, cancellation), cancellation);
        string sizes = FormattableString.Invariant($"{Growth * usual:N0} {what} against {Growth} x {usual:N0}");
        return [.. large.Zip(small, Row)];

        ReportRow Row(Cost cost, Cost before) => new($"{sizes}: {cost.Name}", cost.Amount, null, Growth * before.Amount, cost.Unit, Goal.AtMost(1));
    }
}
