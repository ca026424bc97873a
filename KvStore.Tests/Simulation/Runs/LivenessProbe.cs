using KvStore.Tests.Simulation.Disks;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Checks liveness during a <see cref="SlowPlan"/>: after each fault begins, and from then on, every partition acknowledges a strong write
/// within the timeout plus twelve times the delay of a sync and a round trip. One failover takes up to eight (<see cref="SlowMajorityTests"/>).
/// Faults that begin together can cost a second election: a primary hands over to a node whose disk has not shown yet that it is slow, too.
/// </summary>
internal sealed class LivenessProbe
{
    private const long NsPerMs = 1_000_000;

    /// <summary>The allowance for heartbeats, the pauses between candidates, and the network's jitter.</summary>
    private const long SlackMs = 500;

    private readonly long _boundMs;
    private SimProbe? _probe;

    public LivenessProbe(SimCluster cluster, Scenario scenario)
    {
        var delayMs = Longest(FaultKind.SlowSync) + (4 * Longest(FaultKind.SlowLink));
        var intervalMs = Math.Max(250, delayMs / 2);
        var through = scenario.Faults.Any(fault => fault is { Kind: FaultKind.Kill or FaultKind.PowerCut, Node: 1 }) ? 2 : 1;

        // The probe sends a write, and sees its reply, up to one interval late.
        _boundMs = scenario.Options.TimeoutMs + (12 * delayMs) + (2 * intervalMs) + SlackMs;
        if (scenario.DurationMs <= SlowPlan.BeginsMs) return;
        cluster.World.After(SlowPlan.BeginsMs * NsPerMs, () => _probe = new SimProbe(cluster, through, intervalMs, _boundMs));
        foreach (var fault in scenario.Faults) cluster.World.After(fault.AtMs * NsPerMs, () => _probe?.RestartGaps());

        long Longest(FaultKind kind) => scenario.Faults.Where(fault => fault.Kind == kind).Select(fault => fault.Amount).DefaultIfEmpty().Max();
    }

    /// <summary>Stops the writes. Returns the violation, or null if there is none.</summary>
    public string? Stop()
    {
        _probe?.Stop();
        return _probe?.LongestGapMs is { } gapMs && gapMs > _boundMs
            ? $"a majority was alive, but a partition took no strong write for {gapMs} ms (at most {_boundMs})"
            : null;
    }
}
