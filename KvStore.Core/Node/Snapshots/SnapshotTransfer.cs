using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Snapshots;

/// <summary>What a receiver says about a copy.</summary>
internal enum SnapshotAnswer : byte
{
    GoOn = 0,

    /// <summary>Its replica has what the copy would bring.</summary>
    Installed = 1,

    /// <summary>It cannot store what it has got.</summary>
    Failed = 2,

    /// <summary>Not now, because others are under way.</summary>
    Busy = 3,

    /// <summary>Its disk has too little room.</summary>
    Full = 4,

    /// <summary>Not now, because this replica is not there yet, or is being copied already. Or a part of the copy was lost on its way.</summary>
    Later = 5,
}

/// <summary>
/// Sends a snapshot to a replica that needs entries which the log no longer has. This is a consistent export of the partition at an applied index. The
/// rest of the log then follows by ordinary replication.
/// </summary>
/// <remarks>
/// Both directions run on one separate thread, which may block on the disk. Frames, on the bulk lane, all with the stream's id as request id: Begin
/// {u16 partition, u64 to replica, u64 index, i64 bytes (an estimate)} asks whether a copy may come. Nothing is read for it before the answer. Part
/// {u32 number, u8 1 = the block ends, 2 = given up, bytes}. Ack {u32 next number wanted, u8 <see cref="SnapshotAnswer"/>}. The first block is {u64 index,
/// u64 term, u64 log time, configuration}, and each of the others is a <see cref="SnapshotChunk"/>.
/// </remarks>
internal sealed class SnapshotTransfer : ISnapshots, IDisposable
{
    /// <summary>The size of <see cref="PeerFrame.SnapshotBegin"/>.</summary>
    public const int BeginBytes = 2 + (3 * 8);

    /// <summary>The size of the first block without the configuration.</summary>
    public const int StateBytes = 3 * 8;

    /// <summary>The size of a part without its bytes.</summary>
    public const int PartHeadBytes = 5;

    /// <summary>The size of <see cref="PeerFrame.SnapshotAck"/>.</summary>
    public const int AckBytes = 5;

    public const byte EndOfBlock = 1;

    /// <summary>The sender has ended the stream, and the receiver need not wait for more.</summary>
    public const byte GivenUp = 2;

    /// <summary>A stream without progress for this long has ended. At the slowest rate, a part waits for most of it.</summary>
    public const long SilenceNs = 30_000_000_000;

    private readonly IScheduler _scheduler;
    private readonly ILane _lane;
    private readonly SnapshotSender _sender;
    private readonly SnapshotReceiver _receiver;
    private readonly Lock _stopGate = new();
    private volatile bool _stopped;
    private int _isTicking;

    /// <param name="context">The node's.</param>
    /// <param name="firstStream">Greater than the streams of earlier starts.</param>
    /// <param name="replicaMap">Of the node.</param>
    /// <param name="keepLog">Keeps a partition's log from an index on, even beyond its budget. Null ends this.</param>
    /// <param name="isUp">Whether a node is heard.</param>
    public SnapshotTransfer(
        NodeContext context, ulong firstStream, ReplicaMap replicaMap, Action<PartitionId, LogIndex?> keepLog, Func<NodeId, bool> isUp)
    {
        _scheduler = context.Scheduler;
        _lane = context.Scheduler.CreateLane("catch-up");
        _sender = new SnapshotSender(context, firstStream, replicaMap, keepLog, RunAfter, isUp);
        _receiver = new SnapshotReceiver(context, replicaMap, Run, RunAfter, isUp);
    }

    /// <summary>Whether a copy is for a voter, or for a group that lacks one. It must not wait behind a rebalance.</summary>
    public static bool IsUrgent(RaftConfiguration group, ReplicaId to, Func<NodeId, bool> isUp) =>
        group.IsVoter(to) || group.Voters.Any(voter => !isUp(voter.Node));

    public void Send(PartitionStore store, NodeId node, ReplicaId to, LogIndex? needed) => Run(() => _sender.Send(store, node, to, needed));

    public void Forget(PartitionId partition) => Run(() =>
    {
        _sender.Forget(partition);
        _receiver.Forget(partition);
    });

    /// <summary>How far the copy of a partition to a node is. Any thread.</summary>
    public SnapshotProgress StateOf(PartitionId partition, NodeId to) => _sender.States.GetValueOrDefault((partition, to));

    public bool IsStuck(PartitionId partition, NodeId node) => StateOf(partition, node).BlockedReason is MoveObstacle.NodeIsFull or MoveObstacle.CopyFailed;

    /// <summary>A frame of a snapshot stream. Any thread.</summary>
    public void Receive(NodeId from, PeerFrame type, ulong stream, ReadOnlySpan<byte> body)
    {
        var bytes = PooledBytes.CopyOf(body);
        Run(() =>
        {
            if (type == PeerFrame.SnapshotBegin) _receiver.OnBegin(from, stream, bytes.Span);
            else if (type == PeerFrame.SnapshotPart) _receiver.OnPart(from, stream, bytes.Span);
            else if (type == PeerFrame.SnapshotAck) _sender.OnAck(from, stream, bytes.Span);
            bytes.Release();
        });
    }

    /// <summary>A node is gone. Streams to it and from it end, and start again when it is back. Any thread.</summary>
    public void OnPeerLost(NodeId node) => Run(() =>
    {
        _sender.OnPeerLost(node);
        _receiver.OnPeerLost(node);
    });

    /// <summary>Ends streams without progress. Any thread.</summary>
    public void Tick()
    {
        // While the disk hangs, these would pile up.
        if (Interlocked.Exchange(ref _isTicking, 1) != 0) return;
        Run(() =>
        {
            Volatile.Write(ref _isTicking, 0);
            _sender.Tick();
            _receiver.Tick();
        });
    }

    public void Dispose()
    {
        lock (_stopGate) _stopped = true;
        _lane.Dispose();
        _sender.Dispose();
        _receiver.Dispose();
    }

    private void RunAfter(long delayNs, Action work) => _scheduler.PostAfter(delayNs, new WorkItem(() => Run(work)));

    public void Run(Action work)
    {
        lock (_stopGate)
        {
            if (_stopped) return;
            _lane.Post(new WorkItem(() =>
            {
                if (!_stopped) work();
            }));
        }
    }
}
