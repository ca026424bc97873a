using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The request of a new node to join a cluster. The node repeats it until it receives the cluster file.
/// <code>
/// bytes proof, u64 incarnation, string name, string zone, string address, u16 count and u64 incarnations reached, string blocked reason,
/// [u16 count and strings of cluster.members]
/// </code>
/// </summary>
internal sealed record JoinApplication
{
    /// <summary>See <see cref="Invitation"/>.</summary>
    public required ReadOnlyMemory<byte> Proof { get; init; }

    public required ulong Incarnation { get; init; }

    public required string Name { get; init; }

    public string Zone { get; init; } = "";

    /// <summary>The "host:port" at which the other nodes will reach the new node.</summary>
    public required string Address { get; init; }

    /// <summary>The nodes of <see cref="JoinAnswer.Arrived"/> that the new node has reached at their addresses.</summary>
    public IReadOnlyList<ulong> Reached { get; init; } = [];

    /// <summary>Why the new node does not reach another one, as text for the operator. Empty if no reason is known.</summary>
    public string BlockedReason { get; init; } = "";

    /// <summary>The node's cluster.members, if it applies with the cluster's secret. Empty if it has an invitation.</summary>
    public IReadOnlyList<string> Members { get; init; } = [];

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bytes16(Proof.Span);
        writer.UInt64(Incarnation);
        writer.String(Name);
        writer.String(Zone);
        writer.String(Address);
        writer.Count(Reached.Count);
        foreach (var other in Reached) writer.UInt64(other);
        writer.String(BlockedReason);
        if (Members.Count > 0) writer.Count(Members.Count);
        foreach (var member in Members) writer.String(member);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static JoinApplication Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (proof, incarnation) = (reader.ReadBytes16().ToArray(), reader.ReadUInt64());
        var (name, zone, address) = (reader.ReadString(), reader.ReadString(), reader.ReadString());
        var reached = new ulong[reader.ReadCount(sizeof(ulong))];
        for (var i = 0; i < reached.Length; i++) reached[i] = reader.ReadUInt64();
        var blockedReason = reader.ReadString();
        var members = new string[reader.Remaining > 0 ? reader.ReadCount(sizeof(ushort)) : 0];
        for (var i = 0; i < members.Length; i++) members[i] = reader.ReadString();
        reader.End();
        return new JoinApplication
        {
            Proof = proof,
            Incarnation = incarnation,
            Name = name,
            Zone = zone,
            Address = address,
            Reached = reached,
            BlockedReason = blockedReason,
            Members = members,
        };
    }
}
