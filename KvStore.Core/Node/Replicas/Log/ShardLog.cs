using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Collects the records that the replicas of one shard write during a slice, and submits them to the WAL at once. It notifies each replica when its records
/// are durable. Only the shard uses this class.
/// </summary>
/// <param name="active">The replicas that take part in the current slice.</param>
internal sealed class ShardLog(NodeContext context, IReadOnlyList<Replica> active)
{
    private const int MaxSubmissionBytes = 8 << 20;

    /// <summary>A disk that hangs or has died is noticed only by a write. So a WAL that has been idle for this long gets a probe record.</summary>
    private const long ProbeAfterNs = 10_000_000_000;

    private readonly WalWriteBuffer _buffer = new();
    private readonly List<(Replica? Replica, LogIndex Index, DetachedWrite? Write)> _owners = [];
    private Queue<DurableWait> _waits = new();
    private WalAddress[] _addresses = new WalAddress[64];
    private WriteAheadLog? _wal;
    private (Lsn Last, long SinceNs) _idle;

    private readonly record struct DurableWait(Lsn After, Replica? Replica, Term Term, LogIndex Index, Term HardStateTerm, Action? Next = null);

    /// <summary>Whether an idle WAL gets a record every second. Any thread.</summary>
    public bool ProbesEverySecond { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public WriteAheadLog Wal => _wal!;

    public Lsn LastSubmitted => _wal!.LastSubmitted;

    public Lsn Durable => _wal!.Durable;

    /// <summary>Whether a replica waits for submitted records.</summary>
    public bool IsAwaited => _waits.Count > 0;

    /// <summary>Whether records that a replica waits for have become durable.</summary>
    public bool HasNewlyDurable => _waits.TryPeek(out var wait) && wait.After <= Durable;

    public void Attach(WriteAheadLog wal) => _wal = wal;

    /// <summary>
    /// Whether entries fit into the WAL without new disk space. On a full disk, asking for space would stop the node. Half a segment is reserved for records
    /// that cannot be refused, and for other shards. Larger entries may need a separate file.
    /// </summary>
    public bool HasCapacityFor(long bytes)
    {
        if (!context.Storage().LacksSpace) return true;
        var half = context.Options.WalSegmentBytes / 2;
        return bytes <= half && _wal!.ReservedBytes - _buffer.Bytes >= bytes + half;
    }

    /// <summary>Whether the WAL needs a probe record to test the disk. Called once a second.</summary>
    public bool NeedsProbe(long nowNs)
    {
        if (_idle.Last != LastSubmitted) _idle = (LastSubmitted, nowNs);
        return (ProbesEverySecond || nowNs - _idle.SinceNs >= ProbeAfterNs) && Durable == _idle.Last;
    }

    /// <summary>
    /// Hands an entry to the WAL, and appends it to the replica's log. A large entry is not copied: the WAL, the log and the followers' messages share its
    /// array.
    /// </summary>
    /// <param name="around">See <see cref="WalWriteBuffer.AddLargeEntry"/>.</param>
    public void Add(Replica replica, Term term, LogIndex index, ReadOnlySpan<byte> payload, byte[]? around)
    {
        var isLarge = payload.Length > context.Fragments.LargeBytes;
        if (isLarge || _buffer.HoldsLarge || _buffer.Bytes + payload.Length > Math.Min(MaxSubmissionBytes, context.Options.WalSegmentBytes / 2)) Submit();
        if (isLarge) replica.Log.Append(index, _buffer.AddLargeEntry(replica.Id, term, index, payload, around));
        else
        {
            replica.Log.Append(index, payload);
            _buffer.AddEntry(replica.Id, term, index, payload);
        }

        _owners.Add((replica, index, null));
    }

    /// <summary>
    /// Writes the entries of a partition from an index to its end again. They replace the older ones. This happens in one submission, so a crash
    /// leaves either the old or the new ones. Returns their size in bytes.
    /// </summary>
    /// <param name="terms">Supplies the terms of the entries. Their payloads must be in memory.</param>
    public int AddAgain(Replica replica, LogIndex from, RaftLog terms)
    {
        Submit();
        AddTruncate(replica, from);
        for (var index = from; index <= terms.LastIndex; index = index.Next)
        {
            Invariant.Check(replica.Log.TryGet(index, out var payload));
            _buffer.AddEntry(replica.Id, terms.TermAt(index), index, payload);
            _owners.Add((replica, index, null));
        }

        var bytes = _buffer.Bytes;
        Submit();
        return bytes;
    }

    /// <summary>Adds a detached write. Its address is known after the next submission.</summary>
    /// <param name="replaced">The time of the write that it replaces, or 0.</param>
    public void AddDetached(PartitionId partition, DetachedWrite write, ulong replaced, ReadOnlySpan<byte> operations)
    {
        _buffer.AddDetachedWrite(partition, write.Time, write.Seen, replaced, operations);
        _owners.Add((null, default, write));
    }

    /// <summary>Records that the detached writes up to an LSN are merged.</summary>
    public void AddRelease(PartitionId partition, Lsn through)
    {
        _buffer.AddDetachedRelease(partition, through);
        _owners.Add(default);
    }

    public void AddTruncate(Replica replica, LogIndex from)
    {
        _buffer.AddTruncate(replica.Id, from);
        _owners.Add(default);
    }

    public void AddHardState(Replica replica, in HardState state)
    {
        _buffer.AddHardState(replica.Id, new HardStateRecord(state.Term, state.Vote.Value, state.Commit));
        _owners.Add(default);
        (replica.LoggedHardState, replica.LoggedCommit) = (state.Term, state.Commit);
    }

    public void AddSnapshot(Replica replica, LogIndex index, Term term)
    {
        _buffer.AddAppliedSnapshot(replica.Id, index, term);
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
            if (_owners[i].Replica is { } owner) owner.Log.SetAddress(_owners[i].Index, _addresses[i]);
            else _owners[i].Write?.PlaceAt(_addresses[i], new Lsn(lsn.Value - (ulong)(count - 1 - i)));
        }

        _owners.Clear();
        foreach (var replica in active)
        {
            if (replica.LastLogged.Index.Value == 0 && replica.LoggedHardState is null) continue;
            _waits.Enqueue(new DurableWait(
                lsn, replica, replica.LastLogged.Term, replica.LastLogged.Index, replica.LoggedHardState ?? Term.Zero));
            replica.LastLogged = default;
            replica.LoggedHardState = null;
        }
    }

    /// <summary>Runs a callback when everything that was added so far is durable.</summary>
    public void WhenDurable(Action next)
    {
        Submit();
        _waits.Enqueue(new DurableWait(LastSubmitted, null, default, default, default, next));
    }

    /// <summary>Notifies the replicas whose records have become durable. Those that then have work take part in this slice.</summary>
    public void NotifyDurable(Lsn through, Action<Replica> markDirty)
    {
        while (_waits.TryPeek(out var wait) && wait.After <= through)
        {
            _waits.Dequeue();
            wait.Next?.Invoke();
            if (wait.Replica is not { } replica) continue;
            if (replica.OnDurable(wait.Term, wait.Index, wait.HardStateTerm)) markDirty(replica);
        }
    }

    /// <summary>Drops the pending notifications of a closed replica.</summary>
    public void Forget(Replica replica) => _waits = new Queue<DurableWait>(_waits.Where(wait => wait.Replica != replica));
}
