using System.Buffers;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Fast writes of one partition from a previous member's WAL: the payload of <see cref="PeerFrame.OldWalMerge"/>. The reply is the u64 time up to which the
/// primary has merged that member's writes.
/// <code>
/// u16 author, u64 through, then the merge message up to the end
/// </code>
/// </summary>
/// <param name="Author">The member that acknowledged the writes.</param>
/// <param name="Through">The time of the last write.</param>
internal sealed record OldWalBatch(NodeId Author, ulong Through, byte[] Message)
{
    /// <exception cref="WireException">The payload is truncated.</exception>
    public static OldWalBatch Decode(ReadOnlySpan<byte> payload)
    {
        var reader = new WireReader(payload);
        return new OldWalBatch(new NodeId(reader.ReadUInt16()), reader.ReadUInt64(), reader.ReadBytes(reader.Remaining).ToArray());
    }

    public static void EncodeReply(IBufferWriter<byte> output, ulong merged)
    {
        var writer = new WireWriter(output);
        writer.UInt64(merged);
        writer.Complete();
    }

    /// <exception cref="WireException">The reply is truncated.</exception>
    public static ulong DecodeReply(ReadOnlySpan<byte> body) => new WireReader(body).ReadUInt64();

    public byte[] Encode()
    {
        var payload = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(payload);
        writer.UInt16(Author.Value);
        writer.UInt64(Through);
        writer.Bytes(Message);
        writer.Complete();
        return payload.WrittenSpan.ToArray();
    }
}
