using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Gathers what the partitions of one shard write to the WAL during a slice, and submits it once. Each partition hears when its part is durable. Only
/// the shard uses this.
/// </summary>
/// <param name="context">Of the node.</param>
/// <param name="active">The partitions that took part in this slice.</param>
internal sealed class ShardLog(NodeContext context, IReadOnlyList<Replica> active)
{
    private const int MaxSubmissionBytes = 8 << 20;

    /// <summary>A disk that hangs or has died is noticed only by a write. So a log that has been idle for this long gets one.</summary>
    private const long ProbeAfterNs = 10_000_000_000;

    private readonly WalWriteBuffer _buffer = new();
    private readonly List<(Replica? Partition, LogIndex Index, DetachedWrite? Write)> _owners = [];
    private Queue<DurableWait> _waits = new();
    private WalAddress[] _addresses = new WalAddress[64];
    private WriteAheadLog? _wal;
    private (Lsn Last, long SinceNs) _idle;

    private readonly record struct DurableWait(Lsn After, Replica? Partition, Term Term, LogIndex Index, Term HardStateTerm, Action? Next = null);

    /// <summary>Whether an idle log gets a record every second. Any thread.</summary>
    public bool ProbesEverySecond { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public WriteAheadLog Wal => _wal!;

    public Lsn LastSubmitted => _wal!.LastSubmitted;

    public Lsn Durable => _wal!.Durable;

    /// <summary>Whether a partition waits for submitted records.</summary>
    public bool IsAwaited => _waits.Count > 0;

    /// <summary>Whether something that a partition waits for is durable.</summary>
    public bool HasNews => _waits.TryPeek(out var wait) && wait.After <= Durable;

    public void Attach(WriteAheadLog wal) => _wal = wal;

    /// <summary>
    /// Whether entries fit into the log without new space. On a full disk, asking for space would end the node. Half a segment is reserved for
    /// records that cannot be refused, and for other shards. Larger entries may need a separate file.
    /// </summary>
    public bool HasCapacityFor(long bytes)
    {
        if (!context.Storage().LacksSpace) return true;
        var half = context.Options.WalSegmentBytes / 2;
        return bytes <= half && _wal!.ReservedBytes - _buffer.Bytes >= bytes + half;
    }

    /// <summary>Whether the disk has to show that it still works. Called once a second.</summary>
    public bool NeedsProbe(long nowNs)
    {
        if (_idle.Last != LastSubmitted) _idle = (LastSubmitted, nowNs);
        return (ProbesEverySecond || nowNs - _idle.SinceNs >= ProbeAfterNs) && Durable == _idle.Last;
    }

    /// <summary>Hands an entry to the WAL, and keeps it in the partition's log: a large one stands in the same array for both, and for the followers.</summary>
    /// <param name="partition">Whose.</param>
    /// <param name="term">The entry's.</param>
    /// <param name="index">The entry's.</param>
    /// <param name="payload">The entry.</param>
    /// <param name="around">See <see cref="WalWriteBuffer.AddLargeEntry"/>.</param>
    public void Add(Replica partition, Term term, LogIndex index, ReadOnlySpan<byte> payload, byte[]? around)
    {
        var isLarge = payload.Length > context.Fragments.LargeBytes;
        if (isLarge || _buffer.HoldsLarge || _buffer.Bytes + payload.Length > Math.Min(MaxSubmissionBytes, context.Options.WalSegmentBytes / 2)) Submit();
        if (isLarge) partition.Log.Append(index, _buffer.AddLargeEntry(partition.Id, term, index, payload, around));
        else
        {
            partition.Log.Append(index, payload);
            _buffer.AddEntry(partition.Id, term, index, payload);
        }

        _owners.Add((partition, index, null));
    }

    /// <summary>
    /// Writes the entries of a partition from an index to its end again. They replace the older ones. This happens in one submission, so a crash
    /// leaves either the old or the new ones. Returns their size in bytes.
    /// </summary>
    /// <param name="partition">Whose.</param>
    /// <param name="from">The first.</param>
    /// <param name="terms">Knows the entries' terms; their payloads are in memory.</param>
    public int AddAgain(Replica partition, LogIndex from, RaftLog terms)
    {
        Submit();
        AddTruncate(partition, from);
        for (var index = from; index <= terms.LastIndex; index = index.Next)
        {
            Invariant.Check(partition.Log.TryGet(index, out var payload));
            _buffer.AddEntry(partition.Id, terms.TermAt(index), index, payload);
            _owners.Add((partition, index, null));
        }

        var bytes = _buffer.Bytes;
        Submit();
        return bytes;
    }

    /// <summary>Keeps a detached write. Its address is known after the next submission.</summary>
    /// <param name="replaced">The time of the write whose place it takes; 0 for none.</param>
    public void AddDetached(PartitionId partition, DetachedWrite write, ulong replaced, ReadOnlySpan<byte> operations)
    {
        _buffer.AddDetachedWrite(partition, write.Time, write.Seen, replaced, operations);
        _owners.Add((null, default, write));
    }

    /// <summary>Detached writes up to a record are merged.</summary>
    public void AddRelease(PartitionId partition, Lsn through)
    {
        _buffer.AddDetachedRelease(partition, through);
        _owners.Add(default);
    }

    public void AddTruncate(Replica partition, LogIndex from)
    {
        _buffer.AddTruncate(partition.Id, from);
        _owners.Add(default);
    }

    public void AddHardState(Replica partition, in HardState state)
    {
        _buffer.AddHardState(partition.Id, new HardStateRecord(state.Term, state.Vote.Value, state.Commit));
        _owners.Add(default);
        (partition.LoggedHardState, partition.LoggedCommit) = (state.Term, state.Commit);
    }

    public void AddSnapshot(Replica partition, LogIndex index, Term term)
    {
        _buffer.AddAppliedSnapshot(partition.Id, index, term);
        _owners.Add(default);
    }

    public void Submit()
    {
        var count = _buffer.Count;
        if (count == 0) return;
        if (_addresses.Length < count) _addresses = new WalAddress[Math.Max(count, _addresses.Length * 2)];
        var lsn = _wal!.Submit(_buffer, _addresses);
        for (var i = 0; i < count; i++)
        {
            if (_owners[i].Partition is { } owner) owner.Log.SetAddress(_owners[i].Index, _addresses[i]);
            else _owners[i].Write?.PlaceAt(_addresses[i], new Lsn(lsn.Value - (ulong)(count - 1 - i)));
        }

        _owners.Clear();
        foreach (var partition in active)
        {
            if (partition.LastLogged.Index.Value == 0 && partition.LoggedHardState is null) continue;
            _waits.Enqueue(new DurableWait(
                lsn, partition, partition.LastLogged.Term, partition.LastLogged.Index, partition.LoggedHardState ?? Term.Zero));
            partition.LastLogged = default;
            partition.LoggedHardState = null;
        }
    }

    /// <summary>Runs something when everything that was added so far is durable.</summary>
    public void WhenDurable(Action next)
    {
        Submit();
        _waits.Enqueue(new DurableWait(LastSubmitted, null, default, default, default, next));
    }

    /// <summary>Tells the partitions what has become durable. Those that then have something to do take part in this slice.</summary>
    public void TellDurable(Lsn through, Action<Replica> takesPart)
    {
        while (_waits.TryPeek(out var wait) && wait.After <= through)
        {
            _waits.Dequeue();
            wait.Next?.Invoke();
            if (wait.Partition is not { } partition) continue;
            if (partition.OnDurable(wait.Term, wait.Index, wait.HardStateTerm)) takesPart(partition);
        }
    }

    /// <summary>A partition is closed, so nobody needs its notices any more.</summary>
    public void Forget(Replica partition) => _waits = new Queue<DurableWait>(_waits.Where(wait => wait.Partition != partition));
}
