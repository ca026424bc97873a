using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// How far a node is on its way into a cluster: the reply to <see cref="InitRequest"/> and <see cref="JoinRequest"/>.
/// <code>
/// u8 flags (1 member), u16 size, list of nodes, each: u16 node, string name, string address; string invitation, string obstacle,
/// list of the operation (none or one)
/// </code>
/// </summary>
public sealed partial record InitReply
{
    /// <summary>The node is a member: <see cref="Nodes"/> are those of the cluster.</summary>
    public bool IsMember { get; init; }

    /// <summary>How many nodes the cluster begins with.</summary>
    public ushort Size { get; init; }

    /// <summary>Who has come so far. Only members have numbers.</summary>
    public IReadOnlyList<InitMember> Nodes { get; init; } = [];

    /// <summary>For further nodes; only from the founder.</summary>
    public string Invitation { get; init; } = "";

    /// <summary>Why the cluster has not begun although enough nodes have come.</summary>
    public string Obstacle { get; init; } = "";

    /// <summary>Brings a later member its share of the data. It may have ended. Null if the node was there from the beginning.</summary>
    public ClusterOperation? Operation { get; init; }

    public void Encode(IBufferWriter<byte> output)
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
    public static InitReply Decode(ReadOnlySpan<byte> body)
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

/// <summary>A node with its number in the cluster.</summary>
public readonly record struct InitMember(ushort Node, string Name, string Address);
