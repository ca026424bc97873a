using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What a <see cref="ChangeRequest"/> led to, or would lead to.</summary>
/// <remarks>
/// <code>
/// u64 version, list of the operation (none or one), list of ended operations, u32 replicas, u32 of, u64 bytes, string given up, u32 seconds,
/// list of strings: warnings, bytes32 <see cref="TopologyReply"/> (empty = none)
/// </code>
/// </remarks>
internal sealed record ChangeReply
{
    /// <summary>The topology version with the change. A member that has this one, or a newer one, acts on the change.</summary>
    public required ulong Version { get; init; }

    /// <summary>The operation that the request, or an earlier equal one, began or cancelled. Null if there is nothing to wait for.</summary>
    public ClusterOperation? Operation { get; init; }

    /// <summary>Older operations on the same nodes, which the request ended.</summary>
    public IReadOnlyList<ClusterOperation> Ended { get; init; } = [];

    /// <summary>How many replicas are copied to other nodes.</summary>
    public uint Replicas { get; init; }

    /// <summary>The number of replicas in the cluster.</summary>
    public uint AllReplicas { get; init; }

    /// <summary>The approximate size of the replicas to copy.</summary>
    public ulong Bytes { get; init; }

    /// <summary>What is lost by not waiting for an unreachable node, as a sentence. Empty if nothing is.</summary>
    public string GivenUp { get; init; } = "";

    /// <summary>How long the copying takes at least: each node copies no faster than <c>move_rate</c>.</summary>
    public uint Seconds { get; init; }

    /// <summary>What else the operator should know about the change, each as whole sentences.</summary>
    internal IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>The topology with the change, if that concerns the placement. Null otherwise.</summary>
    internal TopologyReply? Topology { get; init; }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Version);
        writer.List(Operation is null ? [] : [Operation], static (ref WireWriter element, ClusterOperation operation) => operation.Encode(ref element));
        writer.List(Ended, static (ref WireWriter element, ClusterOperation operation) => operation.Encode(ref element));
        writer.UInt32(Replicas);
        writer.UInt32(AllReplicas);
        writer.UInt64(Bytes);
        writer.String(GivenUp);
        writer.UInt32(Seconds);
        writer.List(Warnings, static (ref element, warning) => element.String(warning));
        var topology = new ArrayBufferWriter<byte>();
        Topology?.Encode(topology);
        writer.Bytes32(topology.WrittenSpan);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static ChangeReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ChangeReply
        {
            Version = reader.ReadUInt64(),
            Operation = reader.ReadList(ClusterOperation.Decode, 1).FirstOrDefault(),
            Ended = reader.ReadList(ClusterOperation.Decode, ushort.MaxValue),
            Replicas = reader.ReadUInt32(),
            AllReplicas = reader.ReadUInt32(),
            Bytes = reader.ReadUInt64(),
            GivenUp = reader.ReadString(),
            Seconds = reader.ReadUInt32(),
            Warnings = reader.ReadList(static (ref element) => element.ReadString(), ushort.MaxValue),
            Topology = reader.ReadBytes32() is { IsEmpty: false } topology ? TopologyReply.Decode(topology) : null,
        };
    }
}
