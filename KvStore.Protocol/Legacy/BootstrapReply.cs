using System.Buffers;
using System.ComponentModel;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Legacy;

/// <summary>
/// The reply to a <see cref="BootstrapRequest"/>.
/// <code>
/// u8 flags (1 formed), u128 cluster id, u32 partitions, list of members, each: u16 node, string name, string address; u64 boot, string invitation,
/// string blocked reason
/// </code>
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record BootstrapReply
{
    /// <summary>To a client: all members have opened their stores. Otherwise it asks again. Between nodes: the sender has opened its store.</summary>
    public bool IsFormed { get; init; }

    /// <summary>0 as long as the sender is not a member.</summary>
    public UInt128 ClusterId { get; init; }

    public uint Partitions { get; init; }

    public IReadOnlyList<InitMember> Members { get; init; } = [];

    /// <summary>The boot number of the sender. It shows that two addresses lead to the same node.</summary>
    public ulong Boot { get; init; }

    /// <summary>Only for <see cref="BootstrapStep.Found"/>.</summary>
    public string Invitation { get; init; } = "";

    /// <summary>Why the nodes do not reach each other. Empty if no reason is known.</summary>
    public string Obstacle { get; init; } = "";

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(IsFormed);
        writer.UInt128(ClusterId);
        writer.UInt32(Partitions);
        writer.List(Members, static (ref WireWriter element, InitMember member) =>
        {
            element.UInt16(member.Node);
            element.String(member.Name);
            element.String(member.Address);
        });
        writer.UInt64(Boot);
        writer.String(Invitation);
        writer.String(Obstacle);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static BootstrapReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new BootstrapReply
        {
            IsFormed = reader.ReadBool(),
            ClusterId = reader.ReadUInt128(),
            Partitions = reader.ReadUInt32(),
            Members = reader.ReadList(static (ref WireReader element) =>
                new InitMember(element.ReadUInt16(), element.ReadString(), element.ReadString()), Limits.MaxNodes),
            Boot = reader.ReadUInt64(),
            Invitation = reader.ReadString(),
            Obstacle = reader.ReadString(),
        };
    }
}
