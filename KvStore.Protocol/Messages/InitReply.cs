using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The progress of a node's bootstrap or join: the reply to <see cref="InitRequest"/> and <see cref="JoinRequest"/>.
/// <code>
/// u8 flags (1 member), u16 size, list of nodes, each: u16 node, string name, string address; string invitation, string blocked reason,
/// list of the operation (none or one)
/// </code>
/// </summary>
internal sealed partial record InitReply
{
    /// <summary>Whether the node is a member. <see cref="Nodes"/> are then those of the cluster.</summary>
    public bool IsMember { get; init; }

    /// <summary>How many nodes the cluster begins with.</summary>
    public ushort Size { get; init; }

    /// <summary>The nodes that have joined so far. Only members have ids.</summary>
    public IReadOnlyList<InitMember> Nodes { get; init; } = [];

    /// <summary>The invitation for further nodes. Only the bootstrapping node sends it.</summary>
    public string Invitation { get; init; } = "";

    /// <summary>Why the bootstrap is blocked although enough nodes have joined. Empty if it is not.</summary>
    public string Obstacle { get; init; } = "";

    /// <summary>The operation that moves a later member's share of the data to it. It may have ended. Null for an initial member.</summary>
    public ClusterOperation? Operation { get; init; }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(IsMember);
        writer.UInt16(Size);
        writer.List(Nodes, static (ref WireWriter element, InitMember node) =>
        {
            element.UInt16(node.Node);
            element.String(node.Name);
            element.String(node.Address);
        });
        writer.String(Invitation);
        writer.String(Obstacle);
        writer.List(Operation is null ? [] : [Operation], static (ref WireWriter element, ClusterOperation operation) => operation.Encode(ref element));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static InitReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new InitReply
        {
            IsMember = reader.ReadBool(),
            Size = reader.ReadUInt16(),
            Nodes = reader.ReadList(static (ref WireReader element) => new InitMember(element.ReadUInt16(), element.ReadString(), element.ReadString()), 1000),
            Invitation = reader.ReadString(),
            Obstacle = reader.ReadString(),
            Operation = reader.ReadList(ClusterOperation.Decode, 1).FirstOrDefault(),
        };
    }
}

/// <summary>A node with its id in the cluster.</summary>
internal readonly record struct InitMember(ushort Node, string Name, string Address);
