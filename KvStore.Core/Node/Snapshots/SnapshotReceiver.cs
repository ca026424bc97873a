using KvStore.Core.Io;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Snapshots;

/// <summary>
/// Receives snapshots, one at a time for each partition, and only a few together. Runs on the thread of <see cref="SnapshotTransfer"/>.
/// </summary>
/// <param name="run">Runs work on that thread.</param>
/// <param name="runAfter">Runs work on that thread after a delay in ns.</param>
/// <param name="isUp">Whether a node sends heartbeats.</param>
internal sealed class SnapshotReceiver(
    NodeContext context, ReplicaMap replicaMap, Action<Action> run, Action<long, Action> runAfter, Func<NodeId, bool> isUp) : IDisposable
{
    /// <summary>The number of snapshots that may arrive at a time.</summary>
    private const int MaxReceiving = 2;

    /// <summary>The higher limit for urgent snapshots (<see cref="SnapshotTransfer.IsUrgent"/>).</summary>
    private const int MaxUrgent = 4;

    /// <summary>This exceeds the size of any partition, and keeps sums of announced sizes from overflowing.</summary>
    private const long MaxBytes = 1L << 50;

    private readonly BackgroundThrottle _pace = new(context, context.Options.MoveRate);
    private readonly Dictionary<(NodeId From, ulong Stream), Incoming> _incoming = [];
    private readonly ByteBuffer _ack = new();

    private sealed class Incoming
    {
        public required LocalReplica Into { get; init; }
        public required long Bytes { get; init; }
        public required long LastNs { get; set; }

        /// <summary>Whether the shard has stopped applying entries to the replica, so that its state may be replaced.</summary>
        public bool MayBegin { get; set; }

        public ByteBuffer Block { get; } = new();
        public uint Next { get; set; }
        public AppliedState State { get; set; }
        public RaftConfiguration Configuration { get; set; } = RaftConfiguration.Empty;
        public PartitionIngest? Ingest { get; set; }
    }

    public void OnPeerLost(NodeId node)
    {
        foreach (var (key, incoming) in _incoming.Where(i => i.Key.From == node).ToList()) Abandon(key, incoming);
    }

    public void Forget(PartitionId partition)
    {
        foreach (var (key, incoming) in _incoming.Where(i => i.Value.Into.Id == partition).ToList()) Abandon(key, incoming);
    }

    public bool NeedsTicks => _incoming.Count > 0;

    public void Tick()
    {
        var now = context.Clock.BootTimeNs;
        foreach (var (key, incoming) in _incoming.Where(i => now - i.Value.LastNs > SnapshotTransfer.SilenceNs).ToList()) Abandon(key, incoming);
    }

    public void Dispose()
    {
        foreach (var incoming in _incoming.Values) incoming.Ingest?.Abort();
    }

    /// <summary>Answers a leader's offer of a snapshot.</summary>
    public void OnBegin(NodeId from, ulong stream, ReadOnlySpan<byte> body)
    {
        if (body.Length < SnapshotTransfer.BeginBytes || _incoming.ContainsKey((from, stream))) return;
        var reader = new WireReader(body);
        var partition = new PartitionId(reader.ReadUInt16());
        var to = new ReplicaId(reader.ReadUInt64());
        var index = new LogIndex(reader.ReadUInt64());
        var bytes = Math.Clamp((long)reader.ReadUInt64(), 0, MaxBytes);
        if (replicaMap.Find(partition) is not { } held || held.Replica != to)
        {
            Ack(from, stream, 0, SnapshotAnswer.Later);
            return;
        }

        if (AnswerTo(held, index, bytes) is var answer and not SnapshotAnswer.Continue)
        {
            // The replicas that earlier snapshots have replaced may still take the space.
            if (answer == SnapshotAnswer.Full) context.Storage().ReclaimDeadData();
            Ack(from, stream, 0, answer);
            return;
        }

        var incoming = new Incoming { Into = held, Bytes = bytes, LastNs = context.Clock.BootTimeNs };
        _incoming.Add((from, stream), incoming);

        // The shard must have stopped applying to the partition before anything of it is replaced.
        Action stopped = () => run(() =>
        {
            if (!_incoming.ContainsKey((from, stream))) return;
            incoming.MayBegin = true;
            Ack(from, stream, 0, SnapshotAnswer.Continue);
        });
        incoming.Into.Post(replica => replica.OnSnapshotArriving(stopped));
    }

    /// <param name="into">The replica for which a snapshot is offered.</param>
    /// <param name="index">The replica needs no snapshot if it has applied this entry.</param>
    /// <param name="bytes">The estimated size of the snapshot.</param>
    private SnapshotAnswer AnswerTo(LocalReplica into, LogIndex index, long bytes)
    {
        if (_incoming.Values.Any(incoming => incoming.Into.Id == into.Id)) return SnapshotAnswer.Later;
        if (HasNoUseFor(index, into)) return SnapshotAnswer.Installed;
        if (!context.Storage().HasCapacityFor(bytes)) return SnapshotAnswer.Full;
        var limit = SnapshotTransfer.IsUrgent(into.Status.Configuration, into.Replica, isUp) ? MaxUrgent : MaxReceiving;
        var fits = context.Storage().HasCapacityFor(bytes + _incoming.Values.Sum(incoming => incoming.Bytes));
        return _incoming.Count < limit && fits ? SnapshotAnswer.Continue : SnapshotAnswer.Busy;
    }

    /// <summary>A snapshot must not lower the applied index. Only a corrupt replica needs one at its present index.</summary>
    private static bool HasNoUseFor(LogIndex index, LocalReplica replica)
    {
        var applied = replica.Store.Applied.Index;
        return replica.Status.IsCorrupt ? applied > index : applied >= index;
    }

    public void OnPart(NodeId from, ulong stream, ReadOnlySpan<byte> body)
    {
        var key = (from, stream);
        if (body.Length < SnapshotTransfer.PartHeadBytes || !_incoming.TryGetValue(key, out var incoming)) return;
        var reader = new WireReader(body);
        var (number, end) = (reader.ReadUInt32(), reader.ReadUInt8());
        var isInOrder = incoming.MayBegin && number == incoming.Next;
        if (end == SnapshotTransfer.Aborted || !isInOrder || incoming.Block.Length + body.Length > Limits.FrameBytes)
        {
            Abandon(key, incoming);
            return;
        }

        incoming.Next++;
        incoming.LastNs = context.Clock.BootTimeNs;
        incoming.Block.Append(reader.ReadBytes(reader.Remaining));
        var isCompressed = end == SnapshotTransfer.EndOfCompressedBlock;
        if ((isCompressed || end == SnapshotTransfer.EndOfBlock) && !TakeBlock(key, incoming, isCompressed)) return;
        var next = incoming.Next;
        if (_pace.Take(body.Length) is > 0 and var pauseNs) runAfter(pauseNs, () => Ack(from, stream, next, SnapshotAnswer.Continue));
        else Ack(from, stream, next, SnapshotAnswer.Continue);
    }

    /// <summary>Returns false if the stream has ended.</summary>
    private bool TakeBlock((NodeId From, ulong Stream) key, Incoming incoming, bool isCompressed)
    {
        try
        {
            if (isCompressed) Decompress(incoming.Block);
            if (incoming.Ingest is null)
            {
                Begin(incoming);
                if (incoming.Ingest is not null) return true;

                // The replica has applied more than the snapshot holds.
                Abandon(key, incoming, SnapshotAnswer.Installed);
                return false;
            }

            incoming.Ingest.Write(incoming.Block.Written);
            incoming.Block.Clear();
            if (!incoming.Ingest.IsComplete) return true;
            var repair = RepairOf(incoming.Into.Status);
            incoming.Ingest.Install();
            if (repair is { } kind) replicaMap.Repairs.NoteReplaced(incoming.Into.Id, kind, context.NowNs);
        }
        catch (Exception failure) when (failure is CorruptionException or DiskException or FormatException)
        {
            // A block was corrupt, or the disk is full. The leader tries again later. Any other failure of the disk has already stopped the node.
            context.Log.Warn($"partition {incoming.Into.Id.Value}: a snapshot from {context.NameOf(key.From)} was aborted: {failure.Message}");
            Abandon(key, incoming, SnapshotAnswer.Failed);
            return false;
        }

        _incoming.Remove(key);
        var merged = MergeMark.Of(incoming.Into.Store, context.Self);
        incoming.Into.Post(replica => replica.OnSnapshotInstalled(incoming.State, incoming.Configuration, merged));
        Ack(key.From, key.Stream, incoming.Next, SnapshotAnswer.Installed);
        return false;
    }

    private static void Decompress(ByteBuffer block)
    {
        const string Name = "snapshot chunk";
        if (block.Length < TableFormat.TrailerBytes) throw new FormatException("a block is truncated");
        using var rental = SpareBuffers.Rent(out var stored);
        stored.Append(block.Written);
        var length = BlockCodec.Check(stored.Written, BlockKind.Data, fileNumber: 0, offset: 0, Name, out var isCompressed);
        block.Clear();
        if (isCompressed) BlockCodec.Decompress(stored.Written, block.Take(length), Name, offset: 0);
        else block.Append(stored.Written[..length]);
    }

    /// <summary>Returns what the snapshot repairs, or null if the replica only lags.</summary>
    private static RepairEventKind? RepairOf(ReplicaStatus status) =>
        status.Halt?.Cause is DivergenceException ? RepairEventKind.ReplacedDivergent
        : status.HasCorruption || status.Halt?.Cause is CorruptionException ? RepairEventKind.ReplacedCorrupt
        : null;

    /// <summary>Reads the first block, which describes the state, and begins the ingestion unless the replica has a newer state.</summary>
    /// <exception cref="FormatException">The configuration cannot be read. Once installed, it would stop the node now and at every start.</exception>
    private static void Begin(Incoming incoming)
    {
        var reader = new WireReader(incoming.Block.Written);
        if (reader.Remaining < SnapshotTransfer.StateBytes) throw new FormatException("the first block is truncated");
        incoming.State = new AppliedState(new LogIndex(reader.ReadUInt64()), new Term(reader.ReadUInt64()), reader.ReadUInt64());
        var configuration = reader.ReadBytes(reader.Remaining);
        incoming.Configuration = RaftConfiguration.Decode(configuration);
        if (!HasNoUseFor(incoming.State.Index, incoming.Into)) incoming.Ingest = incoming.Into.Store.BeginIngest(incoming.State, configuration);
        incoming.Block.Clear();
    }

    private void Abandon((NodeId From, ulong Stream) key, Incoming incoming, SnapshotAnswer answer = SnapshotAnswer.Later)
    {
        _incoming.Remove(key);
        incoming.Ingest?.Abort();
        incoming.Into.Post(static replica => replica.OnSnapshotAbandoned());
        Ack(key.From, key.Stream, 0, answer);
    }

    private void Ack(NodeId to, ulong stream, uint wanted, SnapshotAnswer answer)
    {
        _ack.Clear();
        var wire = new WireWriter(_ack);
        wire.UInt32(wanted);
        wire.UInt8((byte)answer);
        wire.Complete();
        context.Transport.TrySend(to, PeerLane.Bulk, PeerFrame.SnapshotAck, stream, _ack.Written);
    }
}
