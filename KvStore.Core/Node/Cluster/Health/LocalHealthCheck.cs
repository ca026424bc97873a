using System.Runtime.InteropServices;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>Checks this node at every heartbeat: its free disk space, its sync times, the lag of its event loops, and the round trip to its peers.</summary>
internal sealed class LocalHealthCheck(NodeContext context, IReadOnlyList<Shard> shards, PeerTable peers, WriteAheadLog log)
{
    /// <summary>A disk that is only busy syncs faster than this.</summary>
    public const long SlowSyncNs = 500_000_000;

    /// <summary>Under overload, full batches share a saturated disk with flush and compaction.</summary>
    private const long SlowSyncUnderOverloadNs = 4 * SlowSyncNs;

    /// <summary>Two full batches of the WAL.</summary>
    private const long SaturatedBytes = 2 << 20;

    /// <summary>On a narrow disk, admission keeps the queue below that size. Its wait then shows the backlog.</summary>
    private const long BacklogSyncNs = 100_000_000;

    /// <summary>One full batch of the WAL.</summary>
    private const long ShortQueueBytes = 1 << 20;

    /// <summary>One sync that ended a longer stall says little about the next one.</summary>
    private const long MaxSyncNs = 30_000_000_000;

    /// <summary>Even on a saturated disk, flush or compaction writes something in this time.</summary>
    private const long HungStallNs = 5_000_000_000;

    /// <summary>A symptom counts for this long. Otherwise the condition would change with every sync.</summary>
    private const long RememberedNs = 10_000_000_000;

    private readonly LoopLagDetector _loopLag = new(context.Options.HeartbeatNs);
    private readonly SlowerDiskDetector _slowerDisk = new();
    private readonly List<long> _peerTimesNs = [];
    private long _slowDiskUntilNs;
    private long _starvedUntilNs;
    private long _backlogUntilNs;
    private long _overloadedUntilNs;
    private uint _condition;
    private (Lsn Durable, long WaitNs) _lastSeen;

    /// <summary>The last progress of flush or compaction during a write stall. Null if writes do not stall.</summary>
    private (long TableBytes, long AtNs)? _stall;

    /// <summary>How long the records of the last completed sync waited, if that was slow; otherwise 0. Slow syncs are too rare for a time window.</summary>
    private long _slowSyncNs;

    /// <summary>Any thread.</summary>
    public NodeCondition Condition => (NodeCondition)Volatile.Read(ref _condition);

    /// <summary>Whether load explains long syncs: a node is overloaded, or full batches queue for this disk.</summary>
    public bool IsSaturated { get; private set; }

    /// <summary>Whether writes have queued for this disk lately. The syncs of an election would wait behind them.</summary>
    public bool HasDiskBacklog { get; private set; }

    public LeaderFitness Fitness { get; private set; }

    public void Examine(long nowNs)
    {
        var isPeerOverloaded = peers.Values.Any(peer => peer is { Alive: true, Report.IsOverloaded: true });
        var isOverloaded = isPeerOverloaded || context.Overload.IsSustained(nowNs);
        // A flush follows a large backlog, and keeps the disk busy for longer.
        var lastsNs = (log.PendingBytes > 4 * SaturatedBytes ? 3 : 1) * SlowSyncUnderOverloadNs;
        var isNarrow = isOverloaded && log.PendingSyncNs(nowNs) > BacklogSyncNs;
        if (log.PendingBytes > SaturatedBytes || isNarrow) _backlogUntilNs = Math.Max(_backlogUntilNs, nowNs + lastsNs);
        if (isOverloaded) _overloadedUntilNs = nowNs + SlowSyncUnderOverloadNs;
        HasDiskBacklog = nowNs < _backlogUntilNs;
        IsSaturated = HasDiskBacklog || nowNs < _overloadedUntilNs;
        ExamineLog(isOverloaded, nowNs);
        ExamineStall(nowNs);

        // If only this node is overloaded, its host may be the cause.
        if (_loopLag.IsTooMuch(nowNs, shards.Min(shard => shard.LastSliceNs)) && !isPeerOverloaded) _starvedUntilNs = nowNs + RememberedNs;
        var condition = NodeCondition.None;
        if (context.Storage().Pressure == WritePressure.DiskFull) condition |= NodeCondition.DiskFull;
        if (nowNs < _slowDiskUntilNs) condition |= NodeCondition.SlowDisk;
        else if (_slowerDisk.IsSlower) condition |= NodeCondition.SlowerDisk;
        if (nowNs < _starvedUntilNs) condition |= NodeCondition.Starved;
        if (context.Leaving) condition |= NodeCondition.Leaving;
        if (context.Drained) condition |= NodeCondition.Drained;
        if (context.Clock.IsContradicted) condition |= NodeCondition.ClockWrong;
        LogOnset(condition & ~Condition, nowNs);
        Volatile.Write(ref _condition, (uint)condition);
        Fitness = new LeaderFitness(condition, NearestNs(nowNs), Math.Max(context.SyncTimes.Read(nowNs), _slowSyncNs));
        context.BaseWriteNs = BaseWriteNs(isOverloaded, nowNs);
        context.WriteRateLimits = context.Overload.IsSustained(nowNs) ? WriteRateLimits() : null;
    }

    private Dictionary<NodeId, long> WriteRateLimits()
    {
        var limits = new Dictionary<NodeId, long>();
        if (context.Storage().WriteRateLimit is > 0 and var own) limits[context.Self] = own;
        foreach (var peer in peers.Values)
            if (peer is { Alive: true, Report.WriteRateLimit: > 0 and var limit }) limits[peer.Id] = limit;
        return limits;
    }

    /// <summary>
    /// Under overload, the sync times include the device's queue. They must not justify a still longer one. If a disk has
    /// really become slower, the refusals shorten its queue, and then its time counts again.
    /// </summary>
    private long BaseWriteNs(bool isOverloaded, long nowNs)
    {
        var measuredNs = Math.Max(Fitness.SyncNs, FollowerWriteNs(nowNs)) / (IsSaturated ? 2 : 1);
        var hasQueue = log.PendingBytes > ShortQueueBytes || context.Storage().HasFlushDebt;
        return isOverloaded && hasQueue ? Math.Min(measuredNs, context.BaseWriteNs) : measuredNs;
    }

    private void LogOnset(NodeCondition begun, long nowNs)
    {
        if (begun.HasFlag(NodeCondition.DiskFull))
            context.Log.Warn($"the disk of the data directory is full: less than {context.Storage().ReservedSpaceBytes >> 20} MiB are free. Free some space");
        if (begun.HasFlag(NodeCondition.SlowDisk) && IsStallHung(nowNs))
            context.Log.Warn("write stall: flush and compaction make no progress. Check the disk of the data directory");
        else if (begun.HasFlag(NodeCondition.SlowDisk))
            context.Log.Warn($"slow fdatasync: the WAL has waited over {SlowSyncNs / 1_000_000} ms. Check the disk of the data directory");
        if (begun.HasFlag(NodeCondition.SlowerDisk))
            context.Log.Warn("slow disk: fdatasync takes over four times as long as on the peers, so this node transfers its leadership");
    }

    private void ExamineLog(bool isOverloaded, long nowNs)
    {
        var slowNs = IsSaturated ? SlowSyncUnderOverloadNs : SlowSyncNs;
        var durable = log.Durable;
        var waitNs = log.DiskWaitNs(nowNs);
        if (waitNs > slowNs) _slowDiskUntilNs = nowNs + RememberedNs;
        if (durable != _lastSeen.Durable) _slowSyncNs = _lastSeen.WaitNs > slowNs ? Math.Min(_lastSeen.WaitNs, MaxSyncNs) : 0;
        if (durable != _lastSeen.Durable) CompareDisks(isOverloaded, nowNs);
        _lastSeen = (durable, waitNs);
    }

    /// <summary>A write stall keeps entries out of the WAL. So its syncs look healthy while table writes hang.</summary>
    private void ExamineStall(long nowNs)
    {
        var storage = context.Storage();

        // The rate limit of an overloaded node would postpone the stall, and so hide the hang.
        if (storage.Pressure != WritePressure.Stall && storage.WriteRateLimit == 0) _stall = null;
        else if (storage.WrittenTableBytes != _stall?.TableBytes) _stall = (storage.WrittenTableBytes, nowNs);
        if (IsStallHung(nowNs)) _slowDiskUntilNs = nowNs + RememberedNs;
    }

    private bool IsStallHung(long nowNs) => nowNs - _stall?.AtNs > HungStallNs;

    private void CompareDisks(bool isOverloaded, long nowNs)
    {
        if (context.SyncTimes.Read(nowNs) is not (> 0 and var syncNs)) return;
        _peerTimesNs.Clear();
        foreach (var peer in peers.Values)
        {
            if (peer is not { Alive: true, SyncNs: > 0 }) continue;
            _peerTimesNs.Add(SlowerDiskDetector.LimitBeside(peer.SyncNs, peer.RoundTrips.Read(nowNs)));
        }

        _slowerDisk.Add(syncNs, CollectionsMarshal.AsSpan(_peerTimesNs), isOverloaded, nowNs);
    }

    /// <summary>Returns the time of the slowest peer that a quorum may need. Each quorum can do without one peer.</summary>
    private long FollowerWriteNs(long nowNs)
    {
        var dispensable = 1;
        _peerTimesNs.Clear();
        foreach (var peer in peers.Values)
        {
            if (peer.Alive) _peerTimesNs.Add(peer.SyncNs + peer.RoundTrips.Read(nowNs));
            else dispensable = 0;
        }

        _peerTimesNs.Sort();
        return _peerTimesNs.Count == 0 ? 0 : _peerTimesNs[Math.Max(0, _peerTimesNs.Count - 1 - dispensable)];
    }

    private long NearestNs(long nowNs)
    {
        var nearest = long.MaxValue;
        foreach (var peer in peers.Values)
            if (peer.Alive && peer.RoundTrips.Read(nowNs) is > 0 and var roundTrip) nearest = Math.Min(nearest, roundTrip);
        return nearest == long.MaxValue ? 0 : nearest;
    }
}
