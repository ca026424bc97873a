using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Measures this node at every heartbeat, lets the detectors judge it, and publishes its load, condition and fitness.
/// </summary>
internal sealed class LocalHealthCheck(
    NodeContext context, IReadOnlyList<Shard> shards, PeerTable peers, WriteAheadLog log)
{
    private readonly LoadDetector _detector = new();
    private readonly LoopLagDetector _loopLag = new(context.Options.HeartbeatNs);
    private long _starvedUntilNs;
    private uint _condition;
    private Lsn _durable;

    /// <summary>Any thread.</summary>
    public NodeCondition Condition => (NodeCondition)Volatile.Read(ref _condition);

    public LeaderFitness Fitness { get; private set; }

    public void Examine(long nowNs)
    {
        var sample = Sample(nowNs);
        context.Load = _detector.Next(sample);

        // If only this node is overloaded, its host may be the cause.
        if (_loopLag.IsTooMuch(nowNs, shards.Min(shard => shard.LastSliceNs)) && !sample.IsPeerOverloaded)
            _starvedUntilNs = nowNs + LoadDetector.RememberedNs;
        var condition = ConditionAt(nowNs);
        LogOnset(condition & ~Condition);
        Volatile.Write(ref _condition, (uint)condition);
        Fitness = new LeaderFitness(condition, context.Load.RoundTripNs, context.Load.SyncNs);
    }

    private static PeerLoad LoadOf(PeerState peer, long nowNs) => new(
        peer.Id, peer.SyncNs, peer.RoundTrips.Read(nowNs), peer.Report is { IsOverloaded: true },
        peer.Report?.WriteRateLimit ?? 0);

    private LoadSample Sample(long nowNs)
    {
        var storage = context.Storage();
        var durableBefore = _durable;
        _durable = log.Durable;
        return new LoadSample
        {
            NowNs = nowNs,
            Self = context.Self,
            IsCongested = context.Refusals.IsSustained(nowNs) || shards.Any(shard => shard.Admission.IsCongested),
            QueueBytes = log.PendingBytes,
            QueueAgeNs = log.PendingSyncNs(nowNs),
            DiskWaitNs = log.DiskWaitNs(nowNs),
            HasSynced = _durable != durableBefore,
            MinSyncNs = context.SyncTimes.Read(nowNs),
            HasFlushDebt = storage.HasFlushDebt,
            HasWriteStall = storage.Pressure == WritePressure.Stall,
            WriteRateLimit = storage.WriteRateLimit,
            TableBytes = storage.WrittenTableBytes,
            LivePeers = [.. peers.Values.Where(peer => peer.Alive).Select(peer => LoadOf(peer, nowNs))],
            IsPeerDown = peers.Values.Any(peer => !peer.Alive),
        };
    }

    private NodeCondition ConditionAt(long nowNs)
    {
        var condition = context.Load.Disk switch
        {
            DiskState.Healthy => NodeCondition.None,
            DiskState.Slower => NodeCondition.SlowerDisk,
            _ => NodeCondition.SlowDisk,
        };
        if (context.Storage().Pressure == WritePressure.DiskFull) condition |= NodeCondition.DiskFull;
        if (nowNs < _starvedUntilNs) condition |= NodeCondition.Starved;
        if (context.Leaving) condition |= NodeCondition.Leaving;
        if (context.Drained) condition |= NodeCondition.Drained;
        if (context.Clock.IsContradicted) condition |= NodeCondition.ClockWrong;
        return condition;
    }

    private void LogOnset(NodeCondition begun)
    {
        if (begun.HasFlag(NodeCondition.DiskFull))
        {
            context.Log.Warn("the disk of the data directory is full: "
                + $"less than {context.Storage().ReservedSpaceBytes >> 20} MiB are free. Free some space");
        }

        if (!begun.HasFlag(NodeCondition.SlowDisk) && !begun.HasFlag(NodeCondition.SlowerDisk)) return;
        context.Log.Warn(context.Load.Disk switch
        {
            DiskState.HungFlush =>
                "write stall: flush and compaction make no progress. Check the disk of the data directory",
            DiskState.SlowSync => $"slow fdatasync: the WAL has waited over {LoadDetector.SlowSyncNs / 1_000_000} ms. "
                + "Check the disk of the data directory",
            _ => "slow disk: fdatasync takes over four times as long as on the peers, "
                + "so this node transfers its leadership",
        });
    }
}
