using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Gc;

/// <summary>Advances the GC horizons of the partitions that this node leads, so that compaction can drop tombstones and expired records.</summary>
/// <remarks>
/// A partition's GC horizon is a log index. Tombstones and expired records at or below it may be dropped. They cannot be dropped earlier because of detached
/// writes: a cut-off node may hold a fast write that is older than a delete, and the merge needs the tombstone to see that the delete wins.
///
/// So every node reports a hold for each partition in its heartbeats: the index up to which it needs no tombstones. Once per interval, the leader takes the
/// minimum of the holds (<see cref="GcHorizonHold"/>) and proposes it as a log entry, so that all replicas use the same horizon. It does this for all
/// partitions at once, so that their entries share a sync.
///
/// A horizon that advances too far never undoes a delete, because a detached write that is based on an index below the horizon loses against a missing record.
/// But that write then also loses if its key never existed. That is why the horizon waits even for nodes that are down or removed, until a timeout.
/// </remarks>
internal sealed class GcHorizonAdvancer(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats)
{
    /// <summary>
    /// After this many intervals, by default a day, the horizon advances although nothing seems to wait for it. Log time does not advance without entries, and
    /// records that expire below the horizon are noticed only then.
    /// </summary>
    private const int MaxIntervals = 144;

    /// <summary>
    /// A horizon is late after this many intervals. A delete is usually flushed on all nodes within two, and the horizon passes it in two more.
    /// </summary>
    private const int LateIntervals = 5;

    private readonly Progress[] _progress = new Progress[context.Topology.PartitionCount];

    /// <summary>
    /// What each replica had applied at the previous run. The horizon stays at or below that, so an incremental snapshot
    /// within an interval of the previous one finds all tombstones.
    /// </summary>
    private readonly LogIndex[] _applied = new LogIndex[context.Topology.PartitionCount];

    private long IntervalNs => context.Options.GcHorizonIntervalMs * 1_000_000L;

    private ulong TimeoutMs => (ulong)context.Options.TombstoneMs;

    public void Register(NodeServices services) => services.Every(IntervalNs, AdvanceAll, delayNs: IntervalNs);

    /// <summary>
    /// Lists what holds back the GC horizon, with at least one element for each partition that this node leads. A removed node is listed even before anything
    /// is deleted, because the operator may know that its data is gone. Any thread.
    /// </summary>
    public IReadOnlyList<HeldFloor> Explain()
    {
        var reasons = new List<HeldFloor>();
        foreach (var held in replicaMap.All.Where(held => held.Status.Role == RaftRole.Leader))
        {
            var before = reasons.Count;
            reasons.AddRange(HoldsOf(held.Status)
                .Where(hold => hold.IsRemoved || hold.Index < held.Store.NewestPerishable)
                .Select(hold => new HeldFloor(held.Id.Value, BlockedReasonOf(hold, held.Id),
                    hold.Node.Value, hold.AwayMs, TimeoutMs - Math.Min(TimeoutMs, hold.AwayMs)))
                .Where(reason => reason.Obstacle != FloorObstacle.None)
                .Take(FloorsReply.MostObstacles));
            if (reasons.Count == before) reasons.Add(new HeldFloor(held.Id.Value, FloorObstacle.None, 0, 0, 0));
        }

        return reasons;
    }

    private void AdvanceAll()
    {
        context.Storage().RequestFlushOfPerishable();
        foreach (var held in replicaMap.All)
        {
            var limit = _applied[held.Id.Value];
            _applied[held.Id.Value] = held.Store.Applied.Index;
            var isLed = held.Status.Role == RaftRole.Leader;
            var isAwaited = isLed && held.Store.NewestPerishable > held.Store.GcHorizon;
            var progress = _progress[held.Id.Value] = _progress[held.Id.Value].Next(held.Store.GcHorizon, isAwaited, context.NowNs);
            if (!isLed || (progress.WaitingSinceNs == 0 && context.NowNs - progress.AdvancedNs < MaxIntervals * IntervalNs)) continue;
            var gcHorizon = HoldsOf(held.Status).Select(hold => hold.Index).DefaultIfEmpty().Min();
            gcHorizon = LogIndex.Min(gcHorizon, limit);
            if (gcHorizon > held.Store.GcHorizon) held.Shard.Post(ShardEvent.GcHorizonMayRise(held.Id, gcHorizon));
        }

        context.Counters.GcHorizonAgeNs = replicaMap.All.Select(held => _progress[held.Id.Value]).Where(progress => progress.WaitingSinceNs != 0)
            .Select(progress => context.NowNs - progress.WaitingSinceNs).DefaultIfEmpty().Max();
    }

    private FloorObstacle BlockedReasonOf(GcHorizonHold hold, PartitionId partition) =>
        hold.IsRemoved ? FloorObstacle.Removed
        : hold.AwayMs > 0 ? FloorObstacle.Away
        : HasUnmergedWrites(hold.Node) ? FloorObstacle.Unmerged
        : _progress[partition.Value].WaitingSinceNs is > 0 and var sinceNs && context.NowNs - sinceNs > LateIntervals * IntervalNs ? FloorObstacle.Behind
        : FloorObstacle.None;

    private bool HasUnmergedWrites(NodeId node) =>
        node == context.Self ? context.Counters.DetachedWrites > 0 : heartbeats.Find(node)?.Report?.DetachedWrites > 0;

    private IEnumerable<GcHorizonHold> HoldsOf(ReplicaStatus status) => GcHorizonHold.Of(
        context.Topology, status.Configuration,
        node => node == context.Self ? status.Hold : heartbeats.Recall(node) is { } peer ? peer.HoldOf(status.Id) : LogIndex.Zero,
        AwayMs, (ulong)context.Clock.WallMs, TimeoutMs);

    private ulong AwayMs(NodeId node) => heartbeats.Find(node)?.DownSinceNs is > 0 and var since ? (ulong)Math.Max(0, context.NowNs - since) / 1_000_000 : 0;

    /// <summary>The progress of a local replica's GC horizon.</summary>
    /// <param name="AdvancedNs">When the horizon was last seen to advance (ns since boot), or 0 before the first check.</param>
    /// <param name="WaitingSinceNs">Since when a record has waited for the horizon while this node leads, or 0 if none waits.</param>
    private readonly record struct Progress(LogIndex GcHorizon, long AdvancedNs, long WaitingSinceNs)
    {
        public Progress Next(LogIndex gcHorizon, bool isAwaited, long nowNs)
        {
            var hasAdvanced = AdvancedNs == 0 || gcHorizon != GcHorizon;
            return new Progress(gcHorizon, hasAdvanced ? nowNs : AdvancedNs, !isAwaited ? 0 : hasAdvanced || WaitingSinceNs == 0 ? nowNs : WaitingSinceNs);
        }
    }
}
