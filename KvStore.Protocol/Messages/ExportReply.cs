using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Some records of a partition, in key order.
/// <code>u16 node, u64 export, u8 flags (1 more), u64 term, u64 index, u32 n + n bytes records (<see cref="SnapshotRecord"/>)</code>
/// </summary>
/// <param name="Node">The node that serves the export.</param>
/// <param name="Copy">The id of the export on that node.</param>
/// <param name="More">Whether more records follow.</param>
/// <param name="Term">The term of the last entry that the export reflects.</param>
/// <param name="Index">The index of that entry.</param>
/// <param name="Records">The user records that are neither deleted nor expired.</param>
internal sealed record ExportReply(ushort Node, ulong Copy, bool More, ulong Term, ulong Index, ReadOnlyMemory<byte> Records)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Node);
        writer.UInt64(Copy);
        writer.Bool(More);
        writer.UInt64(Term);
        writer.UInt64(Index);
        writer.Bytes32(Records.Span);
        writer.Complete();
    }

    /// <summary>Copies the records.</summary>
    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ExportReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ExportReply(
            reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadBool(), reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadBytes32().ToArray());
    }
}
