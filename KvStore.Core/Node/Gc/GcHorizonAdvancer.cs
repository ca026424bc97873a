using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Gc;

/// <summary>
/// Raises the floors of the partitions that this node leads, so that what is dead below them can be dropped. It looks at all at once, so that their
/// entries share a sync.
/// </summary>
/// <remarks>
/// No deletion comes undone if a floor rises too far: a detached write that had seen less than the floor loses against a missing record. But it then loses also
/// where nobody had written the key. That is why all nodes have a say that may have such writes (<see cref="GcHorizonHold"/>).
/// </remarks>
internal sealed class GcHorizonAdvancer(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats)
{
    /// <summary>After so many intervals, a floor rises although nothing seems to wait for it: once a day. What expires below it is noticed only then, and log time stands still without entries.</summary>
    private const int MaxIntervals = 144;

    /// <summary>Within two intervals, a deletion is usually in the tables of all nodes, and the floor rises with the next one.</summary>
    private const int LateIntervals = 4;

    private readonly Standing[] _standing = new Standing[context.Topology.PartitionCount];

    private long IntervalNs => context.Options.GcHorizonIntervalMs * 1_000_000L;

    private ulong TimeoutMs => (ulong)context.Options.TombstoneMs;

    public void Register(NodeServices services) => services.Every(IntervalNs, AdvanceAll, delayNs: IntervalNs);

    /// <summary>
    /// What holds down the floors of the partitions that this node leads. At least one element for each. A removed node is named even before something is
    /// deleted, because somebody may know that its data is gone. Any thread.
    /// </summary>
    public IReadOnlyList<HeldFloor> Explain()
    {
        var gcHorizons = new List<HeldFloor>();
        foreach (var held in replicaMap.All.Where(held => held.Status.Role == RaftRole.Leader))
        {
            var before = gcHorizons.Count;
            gcHorizons.AddRange(HoldsOf(held.Status)
                .Where(hold => hold.IsFormer || hold.Index < held.Store.NewestPerishable)
                .Select(hold => new HeldFloor(held.Id.Value, BlockedReasonOf(hold, held.Id), hold.Node.Value, hold.AwayMs, TimeoutMs - Math.Min(TimeoutMs, hold.AwayMs)))
                .Where(gcHorizon => gcHorizon.Obstacle != FloorObstacle.None)
                .Take(FloorsReply.MostObstacles));
            if (gcHorizons.Count == before) gcHorizons.Add(new HeldFloor(held.Id.Value, FloorObstacle.None, 0, 0, 0));
        }

        return gcHorizons;
    }

    private void AdvanceAll()
    {
        context.Storage().RequestFlushOfPerishable();
        foreach (var held in replicaMap.All)
        {
            var isLed = held.Status.Role == RaftRole.Leader;
            var standing = _standing[held.Id.Value] = _standing[held.Id.Value].Next(held.Store.GcHorizon, isLed && held.Store.NewestPerishable > held.Store.GcHorizon, context.NowNs);
            if (!isLed || (standing.WaitsNs == 0 && context.NowNs - standing.RisenNs < MaxIntervals * IntervalNs)) continue;
            var gcHorizon = HoldsOf(held.Status).Select(hold => hold.Index).DefaultIfEmpty().Min();
            if (gcHorizon > held.Store.GcHorizon) held.Shard.Post(ShardEvent.GcHorizonMayRise(held.Id, gcHorizon));
        }

        context.Counters.GcHorizonAgeNs = replicaMap.All.Select(held => _standing[held.Id.Value]).Where(standing => standing.WaitsNs != 0).Select(standing => context.NowNs - standing.WaitsNs).DefaultIfEmpty().Max();
    }

    private FloorObstacle BlockedReasonOf(GcHorizonHold hold, PartitionId partition) =>
        hold.IsFormer ? FloorObstacle.Removed
        : hold.AwayMs > 0 ? FloorObstacle.Away
        : HasUnmergedWrites(hold.Node) ? FloorObstacle.Unmerged
        : _standing[partition.Value].WaitsNs is > 0 and var waitsNs && context.NowNs - waitsNs > LateIntervals * IntervalNs ? FloorObstacle.Behind
        : FloorObstacle.None;

    private bool HasUnmergedWrites(NodeId node) => node == context.Self ? context.Counters.DetachedWrites > 0 : heartbeats.Find(node)?.Report?.DetachedWrites > 0;

    private IEnumerable<GcHorizonHold> HoldsOf(ReplicaStatus status) => GcHorizonHold.Of(
        context.Topology, status.Configuration,
        node => node == context.Self ? status.Hold : heartbeats.Recall(node) is { } peer ? peer.HoldOf(status.Id) : LogIndex.Zero,
        AwayMs, (ulong)context.Clock.WallMs, TimeoutMs);

    private ulong AwayMs(NodeId node) => heartbeats.Find(node)?.DownSinceNs is > 0 and var since ? (ulong)Math.Max(0, context.NowNs - since) / 1_000_000 : 0;

    /// <summary>How the floor of a replica here stands.</summary>
    /// <param name="RisenNs">When it was seen to have risen (ns since boot). 0 = nobody has looked yet.</param>
    /// <param name="WaitsNs">Since when something waits for it to rise, in a partition that is led here. 0 = nothing does.</param>
    private readonly record struct Standing(LogIndex GcHorizon, long RisenNs, long WaitsNs)
    {
        public Standing Next(LogIndex gcHorizon, bool isAwaited, long nowNs)
        {
            var hasRisen = RisenNs == 0 || gcHorizon != GcHorizon;
            return new Standing(gcHorizon, hasRisen ? nowNs : RisenNs, !isAwaited ? 0 : hasRisen || WaitsNs == 0 ? nowNs : WaitsNs);
        }
    }
}
