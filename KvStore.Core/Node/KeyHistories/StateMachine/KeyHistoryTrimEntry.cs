using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// An entry that drops old changes of some keys. Each has bytes16 key and the two u64 of its
/// <see cref="KeyHistoryCutoff"/>. In a <see cref="EntryKind.LargeValueTrim"/>, the cutoff of large values follows.
/// </summary>
internal sealed class KeyHistoryTrimEntry : EntryHandler
{
    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Of(List<(byte[] Key, KeyHistoryCutoff Cutoff)> trims)
    {
        var kind = trims.Exists(trim => trim.Cutoff.LargeMs != 0) ? EntryKind.LargeValueTrim : EntryKind.KeyHistoryTrim;
        var payload = new ByteBuffer();
        new EntryHeader(kind, false, default, 0).Write(payload.Take(EntryHeader.Size));
        var writer = new WireWriter(payload);
        foreach (var (key, cutoff) in trims)
        {
            writer.Bytes16(key);
            writer.UInt64((ulong)cutoff.EndedMs);
            writer.UInt64((ulong)cutoff.ChangedMs);
            if (kind == EntryKind.LargeValueTrim) writer.UInt64((ulong)cutoff.LargeMs);
        }

        writer.Complete();
        return payload.Written.ToArray();
    }

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) =>
        PeerBody.TryRead(payload, TrimsIn, out var trims) && trims.TrueForAll(trim => trim.Key.Length is > 0 and <= Limits.KeyBytes);

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) =>
        new Heads(index, payload.ToArray());

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        if (KeyHistoryState.PoliciesFor(store, records) is not { } policies) return false;
        if ((((Heads?)records)?.Plan ?? PlanOf(store, policies, entry.Payload, mayWait: false)) is not { } plan) return false;
        store.Skip(entry.Payload.Length);
        plan.Write(store, entry, default);
        plan.Finish(store, entry);
        return true;
    }

    private static PlannedKeyHistory? PlanOf(PartitionStore store, HistoryPolicies policies, ReadOnlySpan<byte> payload, bool mayWait)
    {
        var records = new PlannedRecords(store, policies, nowMs: 0, mayWait);
        var plan = new PlannedKeyHistory(records, policies);
        foreach (var (key, cutoff) in TrimsIn(payload).TakeWhile(_ => !records.NeedsDisk)) plan.ReadForTrim(key, cutoff);
        return records.NeedsDisk ? null : plan;
    }

    private static List<(byte[] Key, KeyHistoryCutoff Cutoff)> TrimsIn(ReadOnlySpan<byte> payload)
    {
        var trims = new List<(byte[], KeyHistoryCutoff)>();
        for (var reader = new WireReader(payload[EntryHeader.Size..]); reader.Remaining > 0;)
        {
            var key = reader.ReadBytes16().ToArray();
            var cutoff = new KeyHistoryCutoff((long)reader.ReadUInt64(), (long)reader.ReadUInt64());
            if ((EntryKind)payload[0] == EntryKind.LargeValueTrim)
                cutoff = cutoff with { LargeMs = (long)reader.ReadUInt64() };
            trims.Add((key, cutoff));
        }

        return trims;
    }

    private sealed class Heads(LogIndex index, byte[] payload) : EntryRecords(index)
    {
        public PlannedKeyHistory? Plan { get; private set; }

        protected override void ReadTables(PartitionStore store) => Plan = PlanOf(store, ReadPolicies(store), payload, mayWait: true);
    }
}
