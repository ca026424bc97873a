using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks for the leases of one partition, in the order of their ids.
/// <code>u16 partition, bytes16 prefix, u64 first id</code>
/// </summary>
/// <param name="Prefix">Only leases whose name begins with it are listed.</param>
/// <param name="From">0, or <see cref="LeasesReply.Next"/> of the page before.</param>
internal sealed record LeasesRequest(ushort Partition, ReadOnlyMemory<byte> Prefix = default, ulong From = 0)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Partition);
        writer.Bytes16(Prefix.Span);
        writer.UInt64(From);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static LeasesRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new LeasesRequest(reader.ReadUInt16(), reader.ReadBytes16().ToArray(), reader.ReadUInt64());
        reader.End();
        return request;
    }
}
