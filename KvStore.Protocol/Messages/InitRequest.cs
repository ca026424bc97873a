using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Tells an empty node to bootstrap a cluster and to invite others. Only its local socket accepts it. The same request again only reports the
/// progress. With other values, it replaces the bootstrap that the node waits for.
/// <code>
/// u16 size, u32 partitions, string address, u8 flags (1 secured)
/// </code>
/// </summary>
internal sealed partial record InitRequest
{
    /// <summary>The cluster forms when so many nodes have joined. 0 means three.</summary>
    public ushort Size { get; init; }

    /// <summary>A power of two, <see cref="Limits.MinPartitions"/> to <see cref="Limits.MaxPartitions"/>; 0: as many as suit the size.</summary>
    public uint Partitions { get; init; }

    /// <summary>The "host" or "host:port" that the node advertises. Empty = the node detects it.</summary>
    public string Address { get; init; } = "";

    /// <summary>Whether to require TLS and tokens even if only this host can reach the nodes. If other hosts can, they are always required.</summary>
    public bool IsSecured { get; init; }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Size);
        writer.UInt32(Partitions);
        writer.String(Address);
        writer.Bool(IsSecured);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static InitRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new InitRequest
        {
            Size = reader.ReadUInt16(),
            Partitions = reader.ReadUInt32(),
            Address = reader.ReadString(),
            IsSecured = reader.ReadBool(),
        };
        reader.End();
        return request;
    }
}
