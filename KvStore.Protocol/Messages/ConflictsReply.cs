using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A conflict with its position in the journal.</summary>
internal sealed record KeptConflict(ConflictId Id, Conflict Conflict);

/// <summary>
/// Some conflicts of a partition, the oldest first.
/// <code>u8 flags (1 more), list, each: <see cref="ConflictId"/>, <see cref="Conflict"/></code>
/// </summary>
/// <param name="More">Whether more conflicts follow.</param>
internal sealed record ConflictsReply(bool More, IReadOnlyList<KeptConflict> Conflicts)
{
    public const int MostConflicts = 1_000;

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(More);
        writer.List(Conflicts, static (ref WireWriter element, KeptConflict kept) =>
        {
            kept.Id.Write(ref element);
            kept.Conflict.Write(ref element);
        });
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ConflictsReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ConflictsReply(
            reader.ReadBool(),
            reader.ReadList(static (ref WireReader element) => new KeptConflict(ConflictId.Read(ref element), Conflict.Read(ref element)), MostConflicts));
    }
}
