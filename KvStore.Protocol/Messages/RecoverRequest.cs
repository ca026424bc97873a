using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Tells a member to run a forced recovery after the loss of a majority, or asks what that would do. Only its local socket accepts it.
/// <code>
/// u8 flags (1 plan), list of string lost
/// </code>
/// </summary>
internal sealed record RecoverRequest
{
    /// <summary>Whether this is a dry run, which changes nothing.</summary>
    public bool IsPlan { get; init; }

    /// <summary>The names of members whose data is lost for good.</summary>
    public IReadOnlyList<string> Lost { get; init; } = [];

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(IsPlan);
        writer.Count(Lost.Count);
        foreach (var name in Lost) writer.String(name);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static RecoverRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var isPlan = reader.ReadBool();
        var lost = new string[reader.ReadCount(sizeof(ushort))];
        for (var i = 0; i < lost.Length; i++) lost[i] = reader.ReadString();
        reader.End();
        return new RecoverRequest { IsPlan = isPlan, Lost = lost };
    }
}

/// <summary>
/// The result of a forced recovery, or its plan.
/// <code>
/// u32 partitions of the cluster, list of recovered ones, each: u16 partition, string node, u64 ms since 1970; list of vacant slots, each: string name
/// </code>
/// </summary>
internal sealed record RecoverReply
{
    public uint PartitionCount { get; init; }

    /// <summary>The partitions that had no majority.</summary>
    public IReadOnlyList<RecoveredPartition> Partitions { get; init; } = [];

    /// <summary>The names of lost members that new nodes have to replace, so that there are three again.</summary>
    public IReadOnlyList<string> Vacant { get; init; } = [];

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt32(PartitionCount);
        writer.List(Partitions, static (ref WireWriter element, RecoveredPartition partition) =>
        {
            element.UInt16(partition.Partition);
            element.String(partition.Node);
            element.UInt64(partition.TimeMs);
        });
        writer.List(Vacant, static (ref WireWriter element, string name) => element.String(name));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static RecoverReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new RecoverReply
        {
            PartitionCount = reader.ReadUInt32(),
            Partitions = reader.ReadList(
                static (ref WireReader element) => new RecoveredPartition(element.ReadUInt16(), element.ReadString(), element.ReadUInt64()),
                Limits.MaxPartitions),
            Vacant = reader.ReadList(static (ref WireReader element) => element.ReadString(), Limits.MaxNodes),
        };
    }
}

/// <summary>A partition that is recovered from the replica on one node.</summary>
/// <param name="Node">The name of that node.</param>
/// <param name="TimeMs">When its newest entry was written. 0 = nothing is left of it.</param>
internal readonly record struct RecoveredPartition(ushort Partition, string Node, ulong TimeMs);
