using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Finds out whether the key of a fast delete exists, because the answer reports that. If memory is not enough, another thread reads the tables, and then the
/// write returns to the shard. Other writes continue meanwhile, because a delete without an index has no order among them yet.
/// </summary>
internal sealed class FastDeletes(Shard shard, PartitionStore store)
{
    private readonly List<PendingWrite> _reading = [];

    public bool IsReading => _reading.Count > 0;

    /// <summary>Sets <see cref="PendingWrite.Existed"/>. Returns false if the tables must be read first.</summary>
    public bool TryJudge(PendingWrite write)
    {
        var position = 0;
        foreach (var operation in EntryOperations.Of(write.Payload))
        {
            var at = position++;
            if (operation.Kind != WriteKind.Delete) continue;
            using var view = store.Pin();
            var lookup = view.FindInMemory(operation.Key, includeOverlay: true, out var info);
            if (lookup == Lookup.NeedsDisk)
            {
                if (write.Records is not { } records) return false;
                lookup = records.TryGet(at, out info) ? Lookup.Found : Lookup.Absent;
            }

            write.Existed = lookup == Lookup.Found && !info.IsDead(shard.Context.Clock.ExpiryNowMs(view.LogTime));
            if (write.Existed) return true;
        }

        return true;
    }

    /// <summary>Reads the tables, and then posts the write to the shard again. False if too many reads already wait.</summary>
    public bool TryRead(PendingWrite write)
    {
        var records = new WriteRecords(default, write.Payload, isAwaited: true, includeOverlay: true);
        var isRead = shard.Context.ColdReads.TryPost(store.Id, write.EntryLength, () =>
        {
            records.Read(store);
            write.Records = records;
            shard.Post(ShardEvent.WriteJudged(store.Id, write));
        });
        if (isRead) _reading.Add(write);
        return isRead;
    }

    /// <summary>Notes that the records of a write were read. Returns false if the write has ended meanwhile.</summary>
    public bool OnRead(PendingWrite write)
    {
        write.Records!.IsRead = true;
        return _reading.Remove(write);
    }

    /// <summary>Ends writes that wait for a disk which may never answer.</summary>
    /// <param name="verdict">The answer. The writes were not logged.</param>
    /// <param name="dueNs">Only writes whose deadline is not later than this are ended.</param>
    public void End(WriteVerdict verdict, long dueNs)
    {
        for (var i = _reading.Count - 1; i >= 0; i--)
        {
            var write = _reading[i];
            if (write.DeadlineNs > dueNs) continue;
            write.IsGivenUp = true;
            _reading.RemoveAt(i);
            write.Completion.Complete(write, WriteEnd.Refused(verdict));
        }
    }
}
