using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// An entry that drops rows of the history. If the history is still in the format of feature level 2, it converts it instead.
/// <code>EntryHeader, u64 least revision, bytes32 DeletedRanges or nothing, then bytes8 for the key of each record to drop</code>
/// If the least revision is in the future, the history jumps there.
/// </summary>
internal sealed class EtcdHistoryTrimEntry : EntryHandler
{
    /// <summary>One entry drops about so many records at most, because other partitions wait meanwhile.</summary>
    public const int MaxRecords = 10_000;

    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Of(long leastRevision, DeletedRanges? deleted, List<byte[]> dropped)
    {
        var (payload, summary) = (new ByteBuffer(), new ByteBuffer());
        var writer = new WireWriter(summary);
        deleted?.Encode(ref writer);
        writer.Complete();

        writer = new WireWriter(payload);
        writer.UInt8((byte)EntryKind.HistoryTrim);
        writer.Bytes(new byte[EntryHeader.Size - 1]);
        writer.UInt64((ulong)leastRevision);
        writer.Bytes32(summary.Written);
        foreach (var key in dropped) writer.Bytes8(key);
        writer.Complete();
        return payload.Written.ToArray();
    }

    public override bool IsWellFormed(ReadOnlySpan<byte> payload)
    {
        try
        {
            var reader = new WireReader(payload[EntryHeader.Size..]);
            if (reader.ReadUInt64() >= long.MaxValue / 2 || reader.ReadBytes32() is var summary && summary.Length > Limits.ValueBytes) return false;
            if (!summary.IsEmpty) DeletedRanges.Decode(summary);
            while (reader.Remaining > 0)
                if (reader.ReadBytes8() is not ([(byte)'r', ..] or [(byte)'h', _, ..])) return false;
            return true;
        }
        catch (WireException)
        {
            return false;
        }
    }

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) => new Newest(index);

    public override bool TryApply(
        PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        if (records is not Newest { Record: var newest } && !TryFindNewest(store, mayWait: false, out newest)) return false;
        store.Skip(entry.Payload.Length);
        if (newest is null) return true;

        var (index, info) = (entry.Version.Index, new RecordInfo(entry.Revision, 0, IsTombstone: false));
        var reader = new WireReader(entry.Payload[EntryHeader.Size..]);
        var least = (long)reader.ReadUInt64();
        if (RevisionState.Of(newest.Value, index) is not { } state)
        {
            state = new RevisionState(EtcdHistoryRow.RevisionsOf(newest.Revisions).Mod, Floor: 0, index.Recoveries);
            store.PutSystem(index, EtcdHistoryRow.KeyOf(state.Revision), newest.Value, info);
        }
        else
        {
            if (reader.ReadBytes32() is { IsEmpty: false } summary) store.PutSystem(index, DeletedRanges.Key, summary, info);
            while (reader.Remaining > 0) store.PutSystem(index, reader.ReadBytes8(), [], info with { IsTombstone = true });
        }

        EtcdHistoryRow.PutState(store, entry, least > state.Revision ? RevisionState.At(least, index) : state);
        return true;
    }

    /// <summary>Returns false if that needs the disk, and the thread may not wait.</summary>
    private static bool TryFindNewest(PartitionStore store, bool mayWait, out PlannedRecord? newest)
    {
        var records = new PlannedRecords(store, Protocol.Messages.HistoryPolicies.None, nowMs: 0, mayWait);
        newest = records.FindSystem(EtcdHistoryRow.NewestKey);
        return !records.NeedsDisk;
    }

    private sealed class Newest(LogIndex index) : EntryRecords(index)
    {
        private PlannedRecord? _record;

        public PlannedRecord? Record => _record;

        protected override void ReadTables(PartitionStore store) => TryFindNewest(store, mayWait: true, out _record);
    }
}
