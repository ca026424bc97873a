using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>Moves the clocks for the faults of an <see cref="AgePlan"/>. The nemesis handles the processes.</summary>
internal sealed class AgeFaults(SimCluster cluster)
{
    /// <summary>The lived time of a reboot.</summary>
    public const int BootMs = 100;

    private readonly Dictionary<ActiveFault, long> _behindMs = [];

    public void Begin(ActiveFault active)
    {
        var fault = active.Fault;
        switch (fault.Kind)
        {
            case FaultKind.Skip:
                Skip(active);
                break;
            case FaultKind.SkipInWrite:
                var disk = cluster.DiskOf(fault.Node);
                disk.Writing = () =>
                {
                    disk.Writing = null;
                    Skip(active);
                };
                break;
            case FaultKind.Suspension:
                cluster.World.After(fault.DurationMs * 1_000_000L / 2, () => Skip(active));
                break;
            case FaultKind.StaleBoot:
                var (clock, uptimeMs) = (cluster.ClockOf(fault.Node), cluster.World.Random.Next(2_000, 4_000));
                clock.Boot(uptimeMs);
                _behindMs[active] = fault.Amount == 0 ? clock.WallMs - uptimeMs : fault.Amount * 1_000L;
                clock.WallOffsetMs -= _behindMs[active];
                break;
        }
    }

    public void End(ActiveFault active)
    {
        if (_behindMs.Remove(active, out var behindMs)) cluster.ClockOf(active.Fault.Node).WallOffsetMs += behindMs;
    }

    private void Skip(ActiveFault active)
    {
        if (!active.IsOver) cluster.World.Skip(active.Fault.Amount * 1_000_000_000L);
    }
}
