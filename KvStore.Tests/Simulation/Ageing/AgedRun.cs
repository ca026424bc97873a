using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>What an aged seed adds to a <see cref="SimulationRun"/>: old clocks, old data and checks at rest.</summary>
internal sealed class AgedRun
{
    private const long Year2038Ms = (1L << 31) * 1_000;

    private readonly SimCluster _cluster;
    private readonly Action<string, string> _note;
    private readonly SpaceCheck _space;
    private readonly RollbackCheck _rollback;
    private readonly HashSet<ClockJump> _jumps = [];

    /// <summary>Create it before the first host.</summary>
    /// <param name="note">Gets the name of a check, and what it has found.</param>
    public AgedRun(SimCluster cluster, Prng random, Action<string, string> note)
    {
        (_cluster, _note) = (cluster, note);
        _space = new SpaceCheck(cluster, random.Fork());
        _rollback = new RollbackCheck(cluster);

        // Besides 2038, these are the next times at which the low 31 or 32 bits of the milliseconds wrap.
        var wrapMs = ((cluster.World.EpochMs >> 32) + 1) << 32;
        cluster.World.EpochMs = JustBefore(Year2038Ms, wrapMs, wrapMs + (1L << 31)) - (cluster.World.NowNs / 1_000_000);
        cluster.HostAdded = host => host.Clock.Boot(JustBefore(60_000, 1L << 31, 1L << 32));

        long JustBefore(params long[] timesMs) =>
            timesMs[random.Next(timesMs.Length)] - random.Next(1_000, AgePlan.FirstSkipMs + 1_000);
    }

    public AgeCounts Counts { get; private set; }

    public bool IsAtRest { get; private set; }

    /// <summary>Writes the data that ages. Call it before the faults.</summary>
    public void Begin()
    {
        _cluster.Led();
        _space.Fill();
        _rollback.Begin();
        CollectJumps();
    }

    /// <summary>
    /// A member that was rebuilt returns by itself only after minutes without a stall, and a skip is a stall. So the
    /// operator rebalances.
    /// </summary>
    public void ReturnAbsentMembers()
    {
        if (IsAtRest) return;
        _cluster.World.After(2 * AgedCluster.SecondNs, ReturnAbsentMembers);
        if (_cluster.Running.Any() && _cluster.Topology.Members.Any(member => member.Absence.IsAbsent))
            _cluster.SendChange(_cluster.Contact(), new ChangeRequest.Rebalance([]));
    }

    /// <summary>Call it when all partitions have just been scrubbed.</summary>
    public void CheckAtRest(IEnumerable<SimWatcher> watchers)
    {
        IsAtRest = true;
        var days = _cluster.World.NowNs / 1_000_000 / AgedCluster.DayMs;
        foreach (var watcher in watchers) watcher.Close();
        var (scrubs, wear) = (new ScrubCheck(_cluster), new WearCheck(_cluster));

        // A time that the clocks have shown twice is rightly in doubt.
        _cluster.Pass(AgePlan.MaxStepMs);
        Note("rollback", _rollback.Problems());
        Note("scrub", scrubs.Problems());
        Note("space", _space.Problems());
        Note("old-data", _space.WrongRecords());
        Note("wear", wear.Problems());
        Counts = new AgeCounts
        {
            Runs = 1,
            Days = days,
            Jumps = _jumps.Count,
            DeepStores = _space.DeepStores,
            FreedBytes = _space.FreedBytes,
            Scrubs = scrubs.Scrubbed,
            RolledBackKeys = _rollback.RestoredKeys,
            QuietHours = wear.Hours,
        };
    }

    private void Note(string check, IEnumerable<string> problems)
    {
        _cluster.Timeline.Add($"{_cluster.World.NowNs / 1_000_000} ms the check '{check}' begins");
        foreach (var problem in problems.Take(3)) _note(check, problem);
    }

    private void CollectJumps()
    {
        _jumps.UnionWith(_cluster.Topology.Jumps.All.Where(jump => jump.Witness == 0));
        _cluster.World.After(AgedCluster.SecondNs, CollectJumps);
    }
}
