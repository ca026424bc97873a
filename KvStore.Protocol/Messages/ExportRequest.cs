using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks for the next records of a point-in-time export of a partition. The first request begins the export at the primary. It reflects every strong write
/// that was acknowledged before. Later requests name the export as the first reply did. An idle export ends after half a minute.
/// <code>u16 partition, u16 node, u64 export, u32 number of the wanted part</code>
/// </summary>
/// <param name="Node">The node that serves the export. 0 begins one.</param>
/// <param name="Copy">The id of the export on that node. 0 begins one.</param>
/// <param name="Number">The number of the part, from 0. A part cannot be requested twice.</param>
internal readonly record struct ExportRequest(ushort Partition, ushort Node = 0, ulong Copy = 0, uint Number = 0)
{
    internal void Encode(System.Buffers.IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Partition);
        writer.UInt16(Node);
        writer.UInt64(Copy);
        writer.UInt32(Number);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ExportRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new ExportRequest(reader.ReadUInt16(), reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadUInt32());
        reader.End();
        return request;
    }

    /// <summary>Checks that the request begins an export, or names one. Null if nothing is wrong.</summary>
    internal RequestFault? Check() => (Node == 0) != (Copy == 0) || (Copy == 0 && Number != 0)
        ? RequestFault.Invalid("an export request names the node, the export and the next part, or none of them")
        : null;
}
