using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>An entry that gives a partition the <see cref="HistoryPolicies"/> of a topology, unless it has those of a later one.</summary>
internal sealed class KeyHistoryPolicyEntry : EntryHandler
{
    /// <summary>Returns the policies of a topology, as the partitions log them.</summary>
    public static HistoryPolicies WantedBy(Topology topology)
    {
        var all = Array.ConvertAll(topology.Histories.All, policy => policy with { Lineage = PolicyLineage.None });
        return new HistoryPolicies(all) { Version = topology.Version };
    }

    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Of(HistoryPolicies wanted)
    {
        var payload = new ByteBuffer();
        new EntryHeader(EntryKind.HistoryPolicy, false, default, 0).Write(payload.Take(EntryHeader.Size));
        var writer = new WireWriter(payload);
        wanted.Encode(ref writer);
        writer.Complete();
        return payload.Written.ToArray();
    }

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) =>
        PeerBody.TryRead(payload, WantedIn, out var wanted) && Array.TrueForAll(wanted.All, policy => policy.Keep is > 0 and <= HistoryPolicy.MaxKeep);

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) => new Current(index);

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        if (KeyHistoryState.PoliciesFor(store, records) is not { } current) return false;
        store.Skip(entry.Payload.Length);
        var wanted = WantedIn(entry.Payload);
        if (wanted.Version <= current.Version) return true;
        var succession = new PolicySuccession(current, wanted, entry.Version.Index.Value, entry.TimeMs);
        KeyHistoryState.Put(store, entry, wanted with { All = Array.ConvertAll(wanted.All, succession.Continue) });
        return true;
    }

    private static HistoryPolicies WantedIn(ReadOnlySpan<byte> payload)
    {
        var reader = new WireReader(payload[EntryHeader.Size..]);
        var wanted = HistoryPolicies.Decode(ref reader);
        reader.End();
        return wanted;
    }

    private sealed class Current(LogIndex index) : EntryRecords(index)
    {
        protected override void ReadTables(PartitionStore store) => ReadPolicies(store);
    }
}
