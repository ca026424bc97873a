using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>Another node that waits for the same cluster.</summary>
internal readonly record struct BootstrapCandidate(ulong Incarnation, string Name, string Address);

/// <summary>
/// The answer to a <see cref="JoinApplication"/>: the cluster file, or the progress of the bootstrap.
/// <code>
/// u32 length and cluster file (0 = not yet), u16 size, list of arrived, each: u64 incarnation, string name, string address; string blocked reason
/// </code>
/// </summary>
internal sealed record JoinAnswer
{
    public ReadOnlyMemory<byte> ClusterFile { get; init; }

    /// <summary>The cluster is formed when this many nodes have arrived and reach each other.</summary>
    public int Size { get; init; }

    public IReadOnlyList<BootstrapCandidate> Arrived { get; init; } = [];

    /// <summary>Why the cluster is not formed although enough nodes have arrived.</summary>
    public string BlockedReason { get; init; } = "";

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bytes32(ClusterFile.Span);
        writer.UInt16((ushort)Size);
        writer.List(Arrived, static (ref WireWriter element, BootstrapCandidate node) =>
        {
            element.UInt64(node.Incarnation);
            element.String(node.Name);
            element.String(node.Address);
        });
        writer.String(BlockedReason);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static JoinAnswer Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new JoinAnswer
        {
            ClusterFile = reader.ReadBytes32().ToArray(),
            Size = reader.ReadUInt16(),
            Arrived = reader.ReadList(
                static (ref WireReader element) => new BootstrapCandidate(element.ReadUInt64(), element.ReadString(), element.ReadString()), 1000),
            BlockedReason = reader.ReadString(),
        };
    }
}
