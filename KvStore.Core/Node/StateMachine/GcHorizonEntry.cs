using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// An entry that raises the GC horizon of its partition: the <see cref="EntryHeader"/>, then the index (u64). From this entry on, a tombstone or expired
/// record at or below that index counts as absent, and compaction may drop it. Those above it must stay, because a disconnected node may still merge a
/// write that is older than the deletion.
/// </summary>
internal sealed class GcHorizonEntry : EntryHandler
{
    public const int Size = EntryHeader.Size + sizeof(ulong);

    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Of(LogIndex index)
    {
        var payload = new byte[Size];
        payload[0] = (byte)EntryKind.GcHorizon;
        BinaryPrimitives.WriteUInt64LittleEndian(payload.AsSpan(EntryHeader.Size), index.Value);
        return payload;
    }

    public static LogIndex IndexIn(ReadOnlySpan<byte> payload) => new(BinaryPrimitives.ReadUInt64LittleEndian(payload[EntryHeader.Size..]));

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) => payload.Length == Size;

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        store.SetGcHorizon(LogIndex.Max(store.GcHorizon, IndexIn(entry.Payload)));
        return true;
    }
}
