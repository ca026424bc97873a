using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Tells an empty node to found a cluster and to invite others. Only its local socket takes that. Repeated, it only answers again; with other
/// values, it replaces the cluster that the node waits for.
/// <code>
/// u16 size, u32 partitions, string address, u8 flags (1 secured)
/// </code>
/// </summary>
public sealed partial record InitRequest
{
    /// <summary>The cluster begins when so many nodes have come; 0: three.</summary>
    public ushort Size { get; init; }

    /// <summary>A power of two, <see cref="Limits.MinPartitions"/> to <see cref="Limits.MaxPartitions"/>; 0: as many as suit the size.</summary>
    public uint Partitions { get; init; }

    /// <summary>"host" or "host:port" at which others reach the node; empty: it finds out.</summary>
    public string Address { get; init; } = "";

    /// <summary>Connections are encrypted, and clients need tokens, even if only this host reaches the nodes. Otherwise that goes without saying.</summary>
    public bool IsSecured { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Size);
        writer.UInt32(Partitions);
        writer.String(Address);
        writer.Bool(IsSecured);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static InitRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new InitRequest { Size = reader.ReadUInt16(), Partitions = reader.ReadUInt32(), Address = reader.ReadString(), IsSecured = reader.ReadBool() };
        reader.End();
        return request;
    }
}
