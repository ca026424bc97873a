using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>The outcome of merging a detached write.</summary>
internal enum MergeResult : byte
{
    /// <summary>The entry was not a merge.</summary>
    None,

    /// <summary>The write won, and its keys have its values.</summary>
    Merged,

    /// <summary>The write lost, and is in the conflict journal.</summary>
    Superseded,

    /// <summary>The write had been merged before.</summary>
    Repeat,
}

/// <summary>Applies Merge entries. It is as deterministic as the rest of the <see cref="PartitionStateMachine"/>.</summary>
internal static class MergeApplier
{
    /// <summary>Writes all effects of the entry. The caller publishes them.</summary>
    public static MergeResult Apply(PartitionStore store, in CommittedEntry committed, MergeRecords records)
    {
        var (version, header, logTime) = (committed.Version, committed.Header, committed.LogTime);
        var payload = committed.Payload;
        var write = MergeHead.Read(payload);
        if (write.Time <= records.Mark) return MergeResult.Repeat;
        var entry = new Revision(version, header.Timestamp);
        store.PutSystem(version.Index, MergeMark.KeyOf(write.Node), MergeMark.ValueOf(write.Time), new RecordInfo(entry, 0, false));

        // A node whose clock ran ahead would otherwise win for as long as it was ahead, even against nodes that have seen its write.
        var merged = new Revision(version, write.Timestamp with { Ticks = Math.Min(write.Time, header.Ticks) });
        var (gcHorizon, nowMs) = (store.GcHorizon, HybridTime.MsOf(logTime));
        var reason = ReasonAgainst(merged.Timestamp, write.Seen, gcHorizon, payload, records);
        var position = 0;
        foreach (var operation in EntryOperations.OfMerge(payload))
        {
            var at = position++;
            var before = records.Of(at);
            if (reason == ConflictReason.None)
            {
                var info = new RecordInfo(merged, (long)operation.ExpiryMs, operation.Kind == WriteKind.Delete).MergedOver(before?.Base ?? gcHorizon);
                if (before is { } rival && ConflictRule.IsRival(rival, write) && !IsOver(rival.ExpiresAtMs, nowMs))
                    ConflictJournal.Add(store, entry, at, LoserOf(rival, operation.Key, records.ValueOf(at), WinnerOf(info, nowMs)));
                records.Planned.Put(store, committed, operation.Key.ToArray(), operation.Value.ToArray(), info);
            }
            else if (before?.Revision.Timestamp != write.Timestamp && !IsOver((long)operation.ExpiryMs, nowMs))
            {
                ConflictJournal.Add(store, entry, at, LoserOf(write, operation, reason, WinnerOf(before, nowMs)));
            }
        }

        records.Planned.Finish(committed, EntryOperations.OfMerge(payload));
        return reason == ConflictReason.None ? MergeResult.Merged : MergeResult.Superseded;
    }

    /// <summary>A batch wins or loses as a whole.</summary>
    private static ConflictReason ReasonAgainst(
        HybridTimestamp write, LogIndex seen, LogIndex gcHorizon, ReadOnlySpan<byte> payload, MergeRecords records)
    {
        for (var i = 0; i < EntryOperations.CountIn(payload, MergeHead.OperationsAt); i++)
            if (ConflictRule.Judge(records.Of(i), write, seen, gcHorizon) is not ConflictReason.None and var reason) return reason;
        if (records.BreaksLock) return ConflictReason.Superseded;
        return records.ReplacesTooMuch ? ConflictReason.ReplacesTooMuch : ConflictReason.None;
    }

    private static bool IsOver(long expiresAtMs, long nowMs) => expiresAtMs != 0 && expiresAtMs <= nowMs;

    /// <summary>Returns the winner that the journal names. An absent key has none, because a tombstone is dropped long before the conflict expires.</summary>
    private static Revision WinnerOf(in RecordInfo? record, long nowMs) => record is { } winner && !winner.IsDead(nowMs) ? winner.Revision : Revision.None;

    private static Conflict LoserOf(in MergeHead write, in WriteOperationView operation, ConflictReason reason, Revision winner) => new()
    {
        Reason = reason,
        Ticks = write.Time,
        Node = write.Node.Value,
        IsDeletion = operation.Kind == WriteKind.Delete,
        ExpiresAtMs = operation.ExpiryMs,
        Winner = winner.ToWire(),
        Key = operation.Key.ToArray(),
        Value = operation.Value.ToArray(),
    };

    private static Conflict LoserOf(in RecordInfo rival, ReadOnlySpan<byte> key, byte[]? value, Revision winner) => new()
    {
        Reason = ConflictReason.LaterWrite,
        Ticks = rival.Revision.Timestamp.Ticks,
        Node = rival.Revision.Timestamp.Node.Value,
        IsDeletion = rival.IsTombstone,
        ExpiresAtMs = (ulong)rival.ExpiresAtMs,
        Winner = winner.ToWire(),
        Key = key.ToArray(),
        Value = value,
    };
}
