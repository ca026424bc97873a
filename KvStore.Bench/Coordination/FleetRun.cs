using KvStore.Bench.Emulation;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>The parts of `coordination` that run in rounds beside etcd, with TLS. Each turn has one cluster.</summary>
/// <param name="isQuick">Whether to use a tenth of the sizes, and short times.</param>
internal sealed class FleetRun(StoreCatalog stores, FleetReport report, bool isQuick, CancellationToken cancellation)
{
    public const string Sites = "sites";

    public static string[] Parts => ["clients", "locks", "watch", "deploy", "growth", "idle", "renewals"];

    public async Task RunAsync(string store, string[] parts, string[] listeners, Steps steps)
    {
        await using ServerCluster cluster = await stores.CreateForFleetAsync(store, cancellation);
        await cluster.StartAsync(cancellation);
        foreach (Target target in Target.AllOf(cluster).Where(target => target.IsAmong(listeners)))
        {
            await using var clients = new ClientGroup(target, cancellation);
            foreach (Step step in StepsOf(clients).Where(step => parts.Contains(step.Part)))
            {
                await steps.RunAsync(
                    $"{target.Name}, {step.Part}", async () => report.Add(target.Name, await step.Measure(clients)));
            }
        }
    }

    public async Task RunSitesAsync(string store, EmulatedNetwork network, string dataParent)
    {
        using var hosts = new EmulatedHosts(network, dataParent);
        await hosts.StartAsync(ServerCluster.Servers);
        await using ServerCluster cluster = await stores.CreateForFleetAsync(store, cancellation);
        cluster.Hosts = hosts;
        await cluster.StartAsync(cancellation);
        IReadOnlyList<Cost> costs = await SitesScenario.MeasureAsync(cluster, hosts, Size(250), cancellation);
        report.Add(Target.AllOf(cluster)[0].Name, costs);
    }

    /// <summary>The fleet grows from step to step, so that each client connects once.</summary>
    private IEnumerable<Step> StepsOf(ClientGroup clients)
    {
        bool isNative = clients.Target.Name == Target.Native;
        if (clients.Target.Name == Target.Http)
        {
            var shipped = new ShippedClientScenario(clients, Size(100), Size(20), isQuick ? 1 : 2);
            yield return new("clients", _ => shipped.MeasureAsync());
        }
        yield return new("locks", new HandoverScenario(10, holdMs: 100, Seconds(5)).MeasureAsync);
        var handoffs = new HandoverScenario(20, holdMs: 1, Seconds(2)) { RateGoal = Goal.AtLeast(1.3) };
        yield return new("locks", handoffs.MeasureAsync);

        // Native polls last 30 s, and begin together. So only `idle` takes the time to see their cost.
        var few = new FanOutScenario(Size(100)) { Changes = isQuick ? 2 : 10 };
        TimeSpan idle = isNative ? TimeSpan.Zero : Seconds(5);
        yield return new("growth", (few with { Idle = idle }).MeasureAsync);
        yield return new("growth", (few with { Keys = 100 }).MeasureAsync);
        yield return new("watch", (few with { Keys = 1_000 }).MeasureAsync);
        if (isNative)
            yield return new("idle", new FanOutScenario(Size(100)) { Idle = Seconds(30) }.MeasureAsync);
        yield return Renewals(100);
        yield return new("deploy", _ => new RegistryScenario(clients, Size(500)).DeployAsync(isQuick ? 2 : 10));
        yield return new("watch", (few with { Watchers = Size(1_000), Idle = idle }).MeasureAsync);
        var many = new FanOutScenario(Size(1_000)) { Idle = isNative ? Seconds(30) : idle };
        if (isNative)
        {
            yield return new("idle", (many with { HasTag = true }).MeasureAsync);
            yield return new("idle", many.MeasureAsync);
        }
        yield return Renewals(1_000);
        yield return new(isNative ? "idle" : "watch", (many with { IsDistinct = true }).MeasureAsync);
    }

    private Step Renewals(int members) =>
        new("renewals", clients => new RegistryScenario(clients, Size(members)).RenewAsync(isQuick ? 1 : 2));

    private int Size(int full) => isQuick ? full / 10 : full;

    private TimeSpan Seconds(int full) => TimeSpan.FromSeconds(isQuick ? 0.5 : full);

    private sealed record Step(string Part, Func<ClientGroup, Task<IReadOnlyList<Cost>>> Measure);
}
