using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>Counts the changes in the reply to a poll. The first entry or record always fits, so that a watcher makes progress.</summary>
internal sealed class ReplyBudget(int maxBytes, bool keysOnly)
{
    public long Bytes { get; private set; }

    /// <summary>Whether something has not fitted.</summary>
    public bool IsFull { get; private set; }

    public bool KeysOnly => keysOnly;

    /// <summary>Whether so many more bytes fit. If not, the reply is full.</summary>
    public bool Fits(long bytes) => !(IsFull |= Bytes > 0 && Bytes + bytes > maxBytes);

    /// <summary>Adds all of the changes to a list, or none.</summary>
    public bool TryAdd(List<KeyChange> list, ReadOnlySpan<KeyChange> changes)
    {
        long bytes = 0;
        foreach (var change in changes) bytes += AsSent(change).Bytes;
        if (!Fits(bytes)) return false;
        foreach (var change in changes) list.Add(AsSent(change));
        Bytes += bytes;
        return true;
    }

    private KeyChange AsSent(in KeyChange change) => keysOnly ? change with { Record = change.Record with { Value = default } } : change;
}
