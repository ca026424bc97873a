using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Sends appends to followers that need entries which are not in memory any more. A separate thread reads these entries from the WAL, so that a slow disk
/// does not delay the shard. Everything here belongs to the shard, except the work of this thread.
/// </summary>
/// <remarks>
/// For Raft, such a message was only delayed or lost. Term, log or leadership may change meanwhile, but the message says what was true when it was
/// made. A record at an address never changes, and is checked when it is read.
/// </remarks>
internal sealed class ColdAppends(Shard shard, PartitionId id, RaftNode raft, PayloadLog log, WriteAheadLog wal)
{
    private const int EntryDescriptionBytes = 32;

    private readonly Dictionary<NodeId, InFlight> _inFlight = [];

    private readonly record struct ColdEntry(LogIndex Index, Term Term, WalAddress Address);

    /// <summary>The appends for one follower that are queued for the reading thread.</summary>
    private sealed class InFlight
    {
        /// <summary>The number of appends. Any thread.</summary>
        public int Count;

        public Term Term { get; private set; }

        /// <summary>The index of the last entry of these appends, which have no gaps.</summary>
        public LogIndex Through { get; private set; }

        public bool IsEmpty => Volatile.Read(ref Count) == 0;

        public void Begin(in RaftMessage first) => (Term, Through) = (first.Term, first.Index);

        public void Add(in RaftMessage append)
        {
            var last = append.Index + (ulong)append.EntryCount;
            if (last > Through) Through = last;
        }

        /// <summary>Whether an append is already queued. Raft retransmits when a long queue leaves the follower without messages.</summary>
        public bool Holds(in RaftMessage append) => append.EntryCount > 0 && append.Index + (ulong)append.EntryCount <= Through;
    }

    private NodeContext Context => shard.Context;

    /// <summary>
    /// Takes over an append that the shard cannot send from memory, or that must not overtake an earlier one. A follower would refuse an append with
    /// a gap, and replication would start again from there. False if the append can leave at once.
    /// </summary>
    public bool TryTake(NodeId to, in RaftMessage append)
    {
        var first = append.Index.Next;
        var cold = (int)Math.Min((ulong)append.EntryCount, first < log.FirstInMemory ? log.FirstInMemory - first : 0);
        if (!_inFlight.TryGetValue(to, out var inFlight))
        {
            if (cold == 0) return false;
            _inFlight.Add(to, inFlight = new InFlight());
        }

        if (cold == 0 && inFlight.IsEmpty) return false;
        if (inFlight.IsEmpty || inFlight.Term != append.Term) inFlight.Begin(append);

        // An earlier append was refused here, so the follower could not accept this one.
        if (inFlight.Holds(append) || append.Index > inFlight.Through) return true;
        if (cold > 0 && !TryPostCold(to, append with { EntryCount = cold }, inFlight)) return true;
        if (cold < append.EntryCount || append.EntryCount == 0) PostWarm(to, RestOf(append, cold), inFlight);
        return true;
    }

    /// <summary>Entries in memory always come after those that are not.</summary>
    private RaftMessage RestOf(in RaftMessage append, int cold)
    {
        if (cold == 0) return append;
        var index = append.Index + (ulong)cold;
        return append with { Index = index, LogTerm = raft.Log.TermAt(index), EntryCount = append.EntryCount - cold };
    }

    private bool TryPostCold(NodeId to, RaftMessage append, InFlight inFlight)
    {
        var entries = new ColdEntry[append.EntryCount];
        for (var i = 0; i < entries.Length; i++)
        {
            var index = append.Index + (ulong)i + 1;
            if (!log.Contains(index)) return false; // The WAL has just recycled the entry. Raft will ask for a snapshot.
            entries[i] = new ColdEntry(index, raft.Log.TermAt(index), log.AddressOf(index));
        }

        return TryPost(append, inFlight, entries.Length * EntryDescriptionBytes, () =>
        {
            var buffer = new ByteBuffer();
            var start = RaftBatch.Begin(buffer, id, append);
            var payload = new ByteBuffer();
            foreach (var entry in entries)
            {
                if (!TryRead(entry, payload)) return;
                RaftBatch.AddEntry(buffer, entry.Term, payload.Written);
                payload.Clear();
            }

            RaftBatch.End(buffer, start);
            Send(to, append, buffer);
        });
    }

    private void PostWarm(NodeId to, RaftMessage append, InFlight inFlight)
    {
        var buffer = new ByteBuffer();
        var start = RaftBatch.Begin(buffer, id, append);
        for (var i = 1; i <= append.EntryCount; i++)
        {
            var index = append.Index + (ulong)i;
            Invariant.Check(log.TryGet(index, out var payload));
            RaftBatch.AddEntry(buffer, raft.Log.TermAt(index), payload);
        }

        RaftBatch.End(buffer, start);
        TryPost(append, inFlight, buffer.Length, () => Send(to, append, buffer));
    }

    private bool TryPost(in RaftMessage append, InFlight inFlight, int bytes, Action send)
    {
        Interlocked.Increment(ref inFlight.Count);
        var taken = Context.LogReads.TryPost(id, bytes, () =>
        {
            send();
            Interlocked.Decrement(ref inFlight.Count);
        });
        if (taken)
        {
            inFlight.Add(append);
            return true;
        }

        Interlocked.Decrement(ref inFlight.Count);
        Interlocked.Increment(ref Context.Counters.RaftMessagesDropped);
        return false;
    }

    private void Send(NodeId to, in RaftMessage append, ByteBuffer batch)
    {
        if (!Context.Fragments.TrySend(to, PeerFrame.Raft, RaftBatch.NumberOf(id, append.Index), batch))
            Interlocked.Increment(ref Context.Counters.RaftMessagesDropped);
    }

    /// <summary>
    /// If an entry cannot be read, the follower gets a snapshot. The snapshot has the entry, because all entries that are not in memory are applied.
    /// </summary>
    private bool TryRead(in ColdEntry entry, ByteBuffer payload)
    {
        try
        {
            return wal.Read(entry.Address, id, entry.Index, payload) >= 0;
        }
        catch (DiskException failure) when (failure.IsShortage)
        {
            return false;
        }
        catch (IOException corruption) when (corruption is CorruptionException or DiskException)
        {
            Context.Log.Warn(
                $"partition {id.Value}: entry {entry.Index} cannot be read from the WAL, so replicas that lack it get a snapshot: {corruption.Message}");
            shard.Post(ShardEvent.LogRecycled(id, entry.Index));
            return false;
        }
    }
}
