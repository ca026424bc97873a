using System.Runtime.InteropServices;
using KvStore.Core.Node.Replicas;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>The recent changes of one <see cref="Feed"/> in one partition. It is complete from an index on. The feed's lock guards it.</summary>
/// <param name="key">
/// The secret key of its tickets. No other log has it, so an index of another leader or history is never taken for
/// its own.
/// </param>
/// <param name="from">The entry that was applied last when the log began.</param>
internal sealed class FeedLog(Feed feed, Shard shard, ushort partition, ulong key, ulong from)
{
    /// <summary>The memory of a change beside its size in a reply.</summary>
    private const int ChangeOverhead = 100;

    private readonly ulong _began = from;
    private List<KeyChange>? _changes;

    /// <summary>The log has every change after this index.</summary>
    private ulong _from = from;

    /// <summary>The last change that <see cref="Age"/> has seen.</summary>
    private ulong _aged;

    public Feed Feed => feed;

    public Shard Shard => shard;

    public ushort Partition => partition;

    /// <summary>The position of a listing that begins at an index.</summary>
    public FeedPosition PositionAt(ulong index) => new(partition, FeedTicket.Seal(key, index), index);

    public long Bytes { get; private set; }

    /// <summary>The last change that gets can see, too. A watcher that reads after an event must not find the state before it.</summary>
    public ulong Published { get; private set; }

    public bool HasUnpublished => LastIndex > Published;

    /// <summary>Whether the log is no longer part of its feed.</summary>
    public bool IsClosed { get; set; }

    public bool EndsWithDeletion => _changes is [.., { Kind: not ChangeKind.Put }];

    private ulong LastIndex { get; set; }

    /// <summary>Whether the log has all changes after a position.</summary>
    public bool Continues(in FeedPosition position) =>
        !IsClosed && position.Index >= _from && IsIssued(position);

    public void Add(in KeyChange change)
    {
        (_changes ??= []).Add(change);
        Bytes += change.Bytes + ChangeOverhead;
        LastIndex = IndexOf(change);
    }

    public void Publish() => Published = LastIndex;

    /// <summary>Adds the whole entries after one index and up to another to a reply. Returns the index up to which it has all of them.</summary>
    /// <param name="isNet">Leaves out each change that a later one up to that index replaces.</param>
    public ulong CopyTo(ReplyBudget reply, List<KeyChange> copy, ulong after, ulong through, bool isNet)
    {
        if (LastIndex <= after) return Math.Max(after, through);
        var changes = CollectionsMarshal.AsSpan(_changes);
        changes = changes[CountThrough(after)..Math.Max(CountThrough(after), CountThrough(through))];
        if (isNet) changes = LastOfEachKey(changes);
        while (!changes.IsEmpty)
        {
            var entry = changes[..EntryLength(changes)];
            if (!reply.TryAdd(copy, entry)) return after;
            after = IndexOf(entry[0]);
            changes = changes[entry.Length..];
        }

        return Math.Max(after, through);
    }

    /// <summary>Drops the oldest changes until the rest has at most so many bytes.</summary>
    public void TrimTo(long bytes)
    {
        var (left, through) = (Bytes, 0UL);
        foreach (var change in CollectionsMarshal.AsSpan(_changes))
        {
            if (left <= bytes) break;
            (left, through) = (left - change.Bytes - ChangeOverhead, IndexOf(change));
        }

        TrimThrough(through);
    }

    /// <summary>Drops the changes that were there at the call before.</summary>
    public void Age()
    {
        TrimThrough(_aged);
        _aged = Published;
    }

    private bool IsIssued(in FeedPosition position) =>
        FeedTicket.Open(key, position.Feed) is var listedAt && listedAt >= _began && listedAt <= position.Index;

    private static ulong IndexOf(in KeyChange change) => change.Record.Revision.Index;

    private static Span<KeyChange> LastOfEachKey(ReadOnlySpan<KeyChange> changes)
    {
        var (keys, last) = (new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance), new List<KeyChange>());
        for (var at = changes.Length - 1; at >= 0; at--)
            if (keys.Add(changes[at].Record.Key)) last.Add(changes[at]);
        last.Reverse();
        return CollectionsMarshal.AsSpan(last);
    }

    private static int EntryLength(ReadOnlySpan<KeyChange> changes)
    {
        var length = 1;
        while (length < changes.Length && IndexOf(changes[length]) == IndexOf(changes[0])) length++;
        return length;
    }

    private void TrimThrough(ulong index)
    {
        if (CountThrough(index) is not (> 0 and var count)) return;
        foreach (var change in CollectionsMarshal.AsSpan(_changes)[..count]) Bytes -= change.Bytes + ChangeOverhead;
        _changes = count == _changes!.Count ? null : _changes[count..];
        _from = index;
    }

    /// <summary>How many changes are not after an index.</summary>
    private int CountThrough(ulong index)
    {
        var (low, high) = (0, _changes?.Count ?? 0);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (IndexOf(_changes![middle]) <= index) low = middle + 1;
            else high = middle;
        }

        return low;
    }
}
