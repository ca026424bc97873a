using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>Runs the parts of `coordination`. Each part gets new clusters, and the stores take turns on the machine.</summary>
/// <param name="isQuick">Whether to use a tenth of the sizes, and short times.</param>
internal sealed class CoordinationRun(StoreCatalog stores, IReadOnlyList<string> names, int rounds, bool isQuick)
{
    private const int Growth = 10;

    public static IReadOnlyList<string> Parts => ["watch", "locks", "memory", "idle", "unwatched", "keys", "leases", "wal"];

    /// <summary>The value of every put.</summary>
    public static ReadOnlyMemory<byte> Value { get; } = new byte[64];

    /// <summary>The time for requests in flight to arrive, before a figure is read.</summary>
    public static TimeSpan Settling => TimeSpan.FromSeconds(1);

    /// <summary>Makes the servers touch the memory that any load needs, so that it does not count as that of watchers or leases.</summary>
    public static async Task WarmUpAsync(ServerCluster cluster, CancellationToken cancellation)
    {
        var keys = new KeySpace(2_000, Value.Length);
        await using ClientGroup clients = await ClientGroup.ConnectAsync(cluster, 1, cancellation);
        await ClientGroup.ForEachAsync(keys.Count, number => clients[0].PutAsync(keys[number], Value), cancellation);
    }

    public async Task<IReadOnlyList<ReportRow>> RunAsync(string part, CancellationToken cancellation) => part switch
    {
        "watch" => await CompareAsync(FanOuts(), rounds, cancellation),
        "locks" => await CompareAsync([Handover(2), Handover(50)], rounds, cancellation),
        "memory" =>
        [
            .. await CompareAsync([new WatcherMemoryScenario(WatcherLayout.ClientEach(Size(1_000)))], 1, cancellation),
            .. await CompareAsync([new WatcherMemoryScenario(WatcherLayout.OneClient(Size(10_000)))], 1, cancellation),
        ],
        _ when !names.Contains("kvd") => [],
        "idle" => await OnKvdAsync(
            kvd => WatchCostScenario.IdleAsync(kvd, new WatcherLayout(Size(5_000), Size(1_000)), TimeSpan.FromSeconds(Size(30)), cancellation), cancellation),
        "unwatched" => await OnKvdAsync(watched => UnwatchedAsync(watched, cancellation), cancellation),
        "keys" => await GrowAsync("keys", Size(10_000), WatchedKeysScenario.MeasureAsync, cancellation),
        "leases" => await GrowAsync("leases", Size(1_000), LeaseScenario.MeasureAsync, cancellation),
        "wal" => await OnKvdAsync(kvd => LeaseScenario.WearAsync(kvd, isQuick ? 1 : 2, cancellation), cancellation),
        _ => throw new ArgumentException($"unknown part '{part}'"),
    };

    private int Size(int full) => isQuick ? full / 10 : full;

    /// <summary>The largest comes first, because its warm-up is long enough for the JIT compiler to optimize the client.</summary>
    private IComparedScenario[] FanOuts() =>
    [
        new FanOutScenario(WatcherLayout.ClientEach(1_000), Size(50)),
        new FanOutScenario(WatcherLayout.OneClient(1_000), Size(50)),
        new FanOutScenario(WatcherLayout.ClientEach(100), Size(100)),
        new FanOutScenario(WatcherLayout.OneClient(100), Size(100)),
        new FanOutScenario(WatcherLayout.OneClient(1), Size(300)),
    ];

    private HandoverScenario Handover(int contenders) =>
        new(contenders, new LoadTiming(TimeSpan.FromSeconds(0.5), TimeSpan.FromSeconds(isQuick ? 0.5 : 1.5)));

    private async Task<IReadOnlyList<ReportRow>> CompareAsync(IComparedScenario[] scenarios, int times, CancellationToken cancellation)
    {
        foreach (string name in Enumerable.Repeat(names, times).SelectMany(static round => round))
        {
            await using ServerCluster cluster = stores.Create(name);
            await cluster.StartAsync(cancellation);
            foreach (IComparedScenario scenario in scenarios)
                await scenario.MeasureAsync(cluster, cancellation);
        }
        return [.. scenarios.SelectMany(static scenario => scenario.Rows())];
    }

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
