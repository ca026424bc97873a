using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What an operation does.</summary>
public enum OperationKind : byte
{
    Join = 1,
    Leave = 2,
    Replace = 3,

    /// <summary>Replicas are spread again. If the operation names a node, that node takes its share back after a rebuild.</summary>
    Rebalance = 4,

    /// <summary>A rebuild, or the removal of a member that stayed absent: other nodes take its replicas.</summary>
    Retire = 5,
}

/// <summary>How an operation ended.</summary>
public enum OperationResult : byte
{
    /// <summary>It has not ended.</summary>
    Open = 0,
    Done = 1,

    /// <summary>An operator cancelled it, or began another operation on the same node.</summary>
    Cancelled = 2,
}

/// <summary>A change of the cluster that takes a while, because data moves. The topology lists the open ones and the last that ended.</summary>
/// <remarks>
/// <code>
/// u64 id, u8 kind, u8 result, u64 started ms, u64 ended ms, u16 node, string name, u16 successor, string name, u32 replicas, u64 bytes,
/// only if weights have changed: list of members, each: u16 node, u32 weight before,
/// only while a change of zones or teams is open: that list, even if it is empty, and <see cref="Arrangement"/>
/// </code>
/// </remarks>
public sealed record ClusterOperation
{
    /// <summary>The version of the topology that began it.</summary>
    public required ulong Id { get; init; }

    public required OperationKind Kind { get; init; }

    public OperationResult Result { get; init; }

    /// <summary>
    /// When it began, in cluster time: milliseconds since the Unix epoch. It is reset when an operator repeats the leave of an unreachable node.
    /// </summary>
    public required ulong StartedMs { get; init; }

    /// <summary>0 = it is open.</summary>
    public ulong EndedMs { get; init; }

    /// <summary>The node that joins, leaves or is replaced. 0 = all nodes take part alike.</summary>
    public ushort Node { get; init; }

    /// <summary>The name of <see cref="Node"/>, because the topology does not list nodes that have left.</summary>
    public string Name { get; init; } = "";

    /// <summary>The node that replaces <see cref="Node"/>, or 0.</summary>
    public ushort Successor { get; init; }

    public string SuccessorName { get; init; } = "";

    /// <summary>How many replicas had to be copied when it began.</summary>
    public uint Replicas { get; init; }

    /// <summary>The approximate size of these replicas.</summary>
    public ulong Bytes { get; init; }

    /// <summary>The members whose weights a rebalance has changed, with the weights that they get back if it is cancelled.</summary>
    public IReadOnlyList<NodeWeight> WeightsBefore { get; init; } = [];

    /// <summary>What a cancellation restores. Null if the operation changes no zone and no team, or has ended.</summary>
    internal Arrangement? Before { get; init; }

    /// <summary>Whether an absent member takes its share back.</summary>
    internal bool IsReturn => Kind == OperationKind.Rebalance && Node != 0;

    public bool IsOpen => Result == OperationResult.Open;

    /// <summary>A description for display: "n4 joins".</summary>
    public string Title => Kind switch
    {
        OperationKind.Join => $"{Name} joins",
        OperationKind.Leave => $"{Name} leaves",
        OperationKind.Replace when Name == SuccessorName => $"{Name} rejoins with an empty store",
        OperationKind.Replace => $"{SuccessorName} replaces {Name}",
        OperationKind.Retire => $"{Name} is down, so others take its data",
        OperationKind.Rebalance when IsReturn => $"{Name} takes its share back",
        OperationKind.Rebalance => "data is rebalanced",
        _ => $"operation of kind {(byte)Kind}",
    };

    /// <summary>The new member that the operation gives data to, or 0.</summary>
    public ushort Brings => Kind == OperationKind.Join ? Node : Successor;

    public bool IsAbout(ushort node) => node != 0 && (Node == node || Successor == node);

    /// <summary>The weight that a member had before this operation.</summary>
    public uint WeightBefore(ushort node, uint now)
    {
        foreach (var before in WeightsBefore)
            if (before.Node == node) return before.Weight;
        return now;
    }

    internal void Encode(ref WireWriter writer)
    {
        writer.UInt64(Id);
        writer.UInt8((byte)Kind);
        writer.UInt8((byte)Result);
        writer.UInt64(StartedMs);
        writer.UInt64(EndedMs);
        writer.UInt16(Node);
        writer.String(Name);
        writer.UInt16(Successor);
        writer.String(SuccessorName);
        writer.UInt32(Replicas);
        writer.UInt64(Bytes);
        if (WeightsBefore.Count == 0 && Before is null) return;
        writer.List(WeightsBefore, static (ref WireWriter element, NodeWeight before) => before.Encode(ref element));
        Before?.Encode(ref writer);
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static ClusterOperation Decode(ref WireReader reader) => new()
    {
        Id = reader.ReadUInt64(),
        Kind = (OperationKind)reader.ReadUInt8(),
        Result = (OperationResult)reader.ReadUInt8(),
        StartedMs = reader.ReadUInt64(),
        EndedMs = reader.ReadUInt64(),
        Node = reader.ReadUInt16(),
        Name = reader.ReadString(),
        Successor = reader.ReadUInt16(),
        SuccessorName = reader.ReadString(),
        Replicas = reader.ReadUInt32(),
        Bytes = reader.ReadUInt64(),
        WeightsBefore = reader.Remaining > 0 ? reader.ReadList(NodeWeight.Decode, Limits.MaxNodes) : [],
        Before = reader.Remaining > 0 ? Arrangement.Decode(ref reader) : null,
    };
}

/// <summary>The weight of a member.</summary>
public readonly record struct NodeWeight(ushort Node, uint Weight)
{
    internal void Encode(ref WireWriter writer)
    {
        writer.UInt16(Node);
        writer.UInt32(Weight);
    }

    internal static NodeWeight Decode(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadUInt32());
}
