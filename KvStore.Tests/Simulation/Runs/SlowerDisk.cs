using KvStore.Core.Primitives;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>A host whose disk is steadily slower than the others. That is no fault, so it stays when all is healed.</summary>
internal sealed record SlowerDisk(int Node, int SyncMs)
{
    private const int EarlyMs = 8_000;

    /// <summary>Returns one for a quarter of the seeds, also among those of <see cref="SlowPlan"/>.</summary>
    public static SlowerDisk? Draw(Scenario scenario)
    {
        if ((scenario.Seed + (scenario.Seed / 8)) % 4 != 0) return null;
        var random = new Prng(scenario.Seed ^ 0x510E_D15C);

        // A node with a long fault may be rebuilt. Only early faults count, so that a shorter run has the same disk.
        var victim = scenario.Faults.Where(fault => fault.IsOfOneNode && fault.Node <= scenario.Nodes)
            .Where(fault => fault.AtMs < EarlyMs)
            .OrderByDescending(fault => fault.DurationMs).Select(fault => fault.Node).FirstOrDefault(1);
        return new SlowerDisk(random.Chance(1, 2) ? victim : 1 + random.Next(scenario.Nodes), random.Next(10, 41));
    }

    public void Install(SimCluster cluster)
    {
        // A node compares its disk only with peers that report a sync time, and heartbeats carry microseconds.
        cluster.World.SyncNs = 2_000;

        // A test may have lowered the number of nodes after the draw.
        var host = cluster.HostOf(Math.Min(Node, cluster.Hosts.Count));
        host.Scheduler.SyncDelayNs = host.SyncDelayNs = SyncMs * 1_000_000L;
        cluster.Timeline.Add($"each sync of n{host.Id} takes {SyncMs} ms");
    }
}
