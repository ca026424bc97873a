using KvStore.Core.Io;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>Finds the detached writes of a partition that local reads should show: those that would win if they were merged now.</summary>
/// <remarks>The reading thread and the shard alternate, a few MiB at a time, because the list may be as large as its memory limit.</remarks>
internal sealed class DetachedView(DetachedList list)
{
    private const int StepBytes = 4 << 20;

    private readonly List<DetachedWrite> _writes = list.Front(int.MaxValue);
    private readonly List<(ulong Time, byte[] Operations)> _winners = [];
    private readonly List<ulong> _missing = [];
    private int _read;

    public bool IsAtEnd => _read == _writes.Count;

    /// <summary>Whether a write that is still needed was not found, because it was rewritten elsewhere or the read failed.</summary>
    public bool IsOutdated(DetachedList now) => _missing.Exists(now.Contains);

    /// <summary>Reads the next writes, and the records of their keys. Blocks on the disk.</summary>
    public void Read(Shard shard, PartitionStore store)
    {
        using var view = store.Pin();
        for (var bytes = 0; bytes < StepBytes && !IsAtEnd; _read++)
        {
            var write = _writes[_read];
            bytes += write.Bytes;
            try
            {
                var operations = new ByteBuffer();
                if (!write.TryRead(shard, store.Id, operations)) _missing.Add(write.Time);
                else if (Wins(view, store.GcHorizon, new HybridTimestamp(write.Time, shard.Context.Self), write.Seen, operations.Written))
                    _winners.Add((write.Time, operations.Written.ToArray()));
            }
            catch (DiskException failure) when (failure.IsShortage)
            {
                _missing.Add(write.Time);
            }
        }
    }

    /// <summary>Gives the winners that were read to the store. The caller publishes them when all are there.</summary>
    public void Fill(PartitionStore store, NodeId self)
    {
        foreach (var (time, operations) in _winners) WriteEntry.PutDetached(store, new HybridTimestamp(time, self), operations);
        _winners.Clear();
    }

    /// <summary>If a record is corrupt, the write wins, because there is nothing else to show.</summary>
    private static bool Wins(in ReadView view, LogIndex gcHorizon, HybridTimestamp write, LogIndex seen, ReadOnlySpan<byte> operations)
    {
        try
        {
            return WouldWin(view, gcHorizon, write, seen, operations);
        }
        catch (IOException corruption) when (CorruptionException.Of(corruption) is not null)
        {
            return true;
        }
    }

    private static bool WouldWin(in ReadView view, LogIndex gcHorizon, HybridTimestamp write, LogIndex seen, ReadOnlySpan<byte> operations)
    {
        foreach (var operation in EntryOperations.InCounted(operations))
        {
            RecordInfo? record = view.TryGet(operation.Key, includeOverlay: false, out var info) ? info : null;
            if (ConflictRule.Judge(record, write, seen, gcHorizon) != Protocol.Messages.ConflictReason.None) return false;

            // This node may have led for a moment since, and have taken a later write that is not applied.
            if (view.TryGet(operation.Key, includeOverlay: true, out var shown) && shown.Revision != info.Revision
                && shown.Revision.Timestamp.Ticks > write.Ticks)
                return false;
        }

        return true;
    }
}
