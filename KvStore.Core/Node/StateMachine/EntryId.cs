using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>Identifies the request that a Write comes from, so that it takes effect once, however often it is retried.</summary>
/// <remarks>
/// Layout, behind the <see cref="EntryHeader"/> if its flag says so: u8 length and the id (<see cref="IdempotencyId"/>), u64 hash of the operations as the
/// client sent them. The operations in the log differ from those, because their expiries are absolute.
/// </remarks>
internal readonly ref struct EntryId(ReadOnlySpan<byte> id, ulong requestHash)
{
    private const int IdAt = EntryHeader.Size + 1;

    public ReadOnlySpan<byte> Id { get; } = id;

    public ulong RequestHash { get; } = requestHash;

    /// <summary>Returns the size of this part for an encoded id, or 0 if the id is empty.</summary>
    public static int SizeFor(ReadOnlySpan<byte> id) => id.IsEmpty ? 0 : 1 + id.Length + sizeof(ulong);

    /// <summary>The size of this part in a payload.</summary>
    public static int SizeIn(ReadOnlySpan<byte> payload)
    {
        if (!EntryHeader.MarksId(payload)) return 0;
        Invariant.Check(payload.Length > EntryHeader.Size);
        return 1 + payload[EntryHeader.Size] + sizeof(ulong);
    }

    /// <summary>Whether the id, if there is one, has a valid length.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> payload) =>
        !EntryHeader.MarksId(payload) || (payload.Length > EntryHeader.Size && IdempotencyId.HasLength(payload[EntryHeader.Size]));

    /// <param name="payload">A Write that has an id.</param>
    public static EntryId Read(ReadOnlySpan<byte> payload)
    {
        var id = payload.Slice(IdAt, payload[EntryHeader.Size]);
        return new EntryId(id, BinaryPrimitives.ReadUInt64LittleEndian(payload[(IdAt + id.Length)..]));
    }

    /// <summary>Writes this part, and marks it in the header, which the leader fills in later.</summary>
    public void Write(Span<byte> payload)
    {
        EntryHeader.MarkId(payload);
        payload[EntryHeader.Size] = (byte)Id.Length;
        Id.CopyTo(payload[IdAt..]);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[(IdAt + Id.Length)..], RequestHash);
    }
}
