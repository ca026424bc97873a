using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Tells a client with a long connection that there is a new topology, which it may request: u64 version.</summary>
internal readonly record struct TopologyChanged(ulong Version)
{
    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Version);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    public static TopologyChanged Decode(ReadOnlySpan<byte> body) => new(WireReader.OpenAtEnd(body).ReadUInt64());
}
