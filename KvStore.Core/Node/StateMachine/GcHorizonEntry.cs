using System.Buffers.Binary;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// An entry that raises the floor of its partition: the <see cref="EntryHeader"/>, then the index (u64). Only what is dead at or below the floor may be
/// dropped, because a cut-off node may bring an old value back as long as it can be older than the deletion.
/// </summary>
public static class GcHorizonEntry
{
    public const int Size = EntryHeader.Size + sizeof(ulong);

    /// <summary>The payload, as far as it does not depend on its place in the log.</summary>
    public static byte[] Of(LogIndex index)
    {
        var payload = new byte[Size];
        payload[0] = (byte)EntryKind.GcHorizon;
        BinaryPrimitives.WriteUInt64LittleEndian(payload.AsSpan(EntryHeader.Size), index.Value);
        return payload;
    }

    public static LogIndex IndexIn(ReadOnlySpan<byte> payload) => new(BinaryPrimitives.ReadUInt64LittleEndian(payload[EntryHeader.Size..]));
}
