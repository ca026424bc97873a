using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Snapshots;

/// <summary>A receiver's answer to an offer or a part.</summary>
internal enum SnapshotAnswer : byte
{
    Continue = 0,

    /// <summary>The replica has the state of the snapshot, or a later one.</summary>
    Installed = 1,

    /// <summary>The receiver cannot store what it has received.</summary>
    Failed = 2,

    /// <summary>The receiver has too many other snapshots in flight.</summary>
    Busy = 3,

    /// <summary>The receiver lacks disk space.</summary>
    Full = 4,

    /// <summary>The replica is not open yet, or is already receiving a snapshot, or a part was lost.</summary>
    Later = 5,
}

/// <summary>
/// Transfers Raft snapshots. A leader sends one to a replica that is empty or corrupt, or that needs entries which the log no longer has. A snapshot is a
/// consistent export of the partition at an applied index.
/// </summary>
/// <remarks>
/// <para>
/// The sender first makes an offer, and reads nothing until the receiver accepts it. The receiver accepts if it has the disk space and few other transfers,
/// after its replica has stopped applying entries and has salvaged its fast writes. The sender then pins its applied state, and streams it in a window of
/// rate-limited parts. It retains the log after that index, so that ordinary replication can continue from there. The receiver writes new tables beside the
/// old ones, and switches to them with one manifest edit. So a crash or an aborted stream leaves the old state intact.
/// </para>
/// <para>
/// Both directions run on one thread, which may block on the disk. The frames use the bulk lane, with the stream id as request id. Begin is the offer {u16
/// partition, u64 to replica, u64 index, i64 estimated bytes}. Part is {u32 number, u8 whether and how the block ends, bytes}. Ack is {u32 next number
/// wanted, u8 <see cref="SnapshotAnswer"/>}. The first block is {u64 index, u64 term, u64 log time, configuration}, and each later one is a
/// <see cref="SnapshotChunk"/>.
/// </para>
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

    /// <summary>The sender has aborted the stream, and the receiver need not wait for more.</summary>
    public const byte Aborted = 2;

    /// <summary>The block ends, and is stored as in a table (<see cref="Storage.Table.BlockCodec"/>).</summary>
    public const byte EndOfCompressedBlock = 3;

    /// <summary>A stream without progress for this long has ended. At the slowest rate, a part waits for most of it.</summary>
    public const long SilenceNs = 30_000_000_000;

    private readonly IScheduler _scheduler;
    private readonly ILane _lane;
    private readonly SnapshotSender _sender;
    private readonly SnapshotReceiver _receiver;
    private readonly Func<PartitionId, ReplicaId, bool> _defers;
    private readonly Lock _stopGate = new();
    private volatile bool _stopped;
    private int _isTicking;
    private volatile bool _needsTicks;

    /// <param name="firstStream">A stream id greater than those of earlier starts.</param>
    /// <param name="keepLog">Keeps a partition's log from an index on, even beyond its budget. Null ends this.</param>
    /// <param name="isUp">Whether a node sends heartbeats.</param>
    /// <param name="defers">Takes over the request for a follower that the log may soon be able to serve.</param>
    public SnapshotTransfer(
        NodeContext context, ulong firstStream, ReplicaMap replicaMap, Action<PartitionId, LogIndex?> keepLog, Func<NodeId, bool> isUp,
        Func<PartitionId, ReplicaId, bool> defers)
    {
        _defers = defers;
        _scheduler = context.Scheduler;
        _lane = context.Scheduler.CreateLane("catch-up");
        _sender = new SnapshotSender(context, firstStream, replicaMap, keepLog, RunAfter, isUp);
        _receiver = new SnapshotReceiver(context, replicaMap, Run, RunAfter, isUp);
    }

    /// <summary>Whether a snapshot is for a voter, or for a group that lacks one. It must not wait behind a rebalance.</summary>
    public static bool IsUrgent(RaftConfiguration group, ReplicaId to, Func<NodeId, bool> isUp) =>
        group.IsVoter(to) || group.Voters.Any(voter => !isUp(voter.Node));

    public void Send(PartitionStore store, NodeId node, ReplicaId to, LogIndex? needed)
    {
        if (needed is null || !_defers(store.Id, to)) Run(() => _sender.Send(store, node, to, needed));
    }

    public void Forget(PartitionId partition) => Run(() =>
    {
        _sender.Forget(partition);
        _receiver.Forget(partition);
    });

    /// <summary>Returns the progress of a partition's snapshot to a node. Any thread.</summary>
    public SnapshotProgress StateOf(PartitionId partition, NodeId to) => _sender.States.GetValueOrDefault((partition, to));

    public bool IsStuck(PartitionId partition, NodeId node) => StateOf(partition, node).BlockedReason is MoveObstacle.NodeIsFull or MoveObstacle.CopyFailed;

    /// <summary>Handles a frame of a snapshot stream. Any thread.</summary>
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
        // An idle thread is not woken. While the disk hangs, ticks would pile up.
        if (!_needsTicks || Interlocked.Exchange(ref _isTicking, 1) != 0) return;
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
                if (_stopped) return;
                work();
                _needsTicks = _sender.NeedsTicks || _receiver.NeedsTicks;
            }));
        }
    }
}
