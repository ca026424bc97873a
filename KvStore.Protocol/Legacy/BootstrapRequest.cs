using System.Buffers;
using System.ComponentModel;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Legacy;

/// <summary>What a <see cref="BootstrapRequest"/> asks for. Clients send the first two. The node that they ask sends the others to the members.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum BootstrapStep : byte
{
    /// <summary>Form the cluster. The same request again resumes that.</summary>
    Form = 0,

    /// <summary>Abort a bootstrap that has not finished.</summary>
    Abort = 1,

    /// <summary>Say whether this node is a member. Changes nothing.</summary>
    Probe = 2,

    /// <summary>Begin the bootstrap, and answer with the invitation.</summary>
    Found = 3,

    /// <summary>Join with the invitation.</summary>
    Join = 4,

    /// <summary>Stop waiting for a cluster.</summary>
    Release = 5,
}

/// <summary>
/// Forms an open cluster of the named empty nodes, as <c>cluster init --nodes</c> of commit f1293fbd did.
/// <code>
/// u8 step, u128 cluster id, u32 partitions, u16 count, each: string address; string invitation
/// </code>
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record BootstrapRequest
{
    /// <summary>The number of partitions that commit f1293fbd chose.</summary>
    public const uint DefaultPartitions = 256;

    public BootstrapStep Step { get; init; }

    /// <summary>Chosen by the caller; not 0.</summary>
    public required UInt128 ClusterId { get; init; }

    public uint Partitions { get; init; } = DefaultPartitions;

    /// <summary>"host:port" of every member. They get their numbers in this order. <see cref="BootstrapStep.Join"/> names only the receiver.</summary>
    public required IReadOnlyList<string> Members { get; init; }

    /// <summary>Only for <see cref="BootstrapStep.Join"/>.</summary>
    public string Invitation { get; init; } = "";

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)Step);
        writer.UInt128(ClusterId);
        writer.UInt32(Partitions);
        writer.Count(Members.Count);
        foreach (var member in Members) writer.String(member);
        writer.String(Invitation);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static BootstrapRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (step, clusterId, partitions) = ((BootstrapStep)reader.ReadUInt8(), reader.ReadUInt128(), reader.ReadUInt32());
        var members = new string[reader.ReadCount(sizeof(ushort), Limits.MaxNodes)];
        if (step > BootstrapStep.Release || members.Length == 0)
            throw new WireException(WireError.Malformed, "a bootstrap has an unknown step, or names no node");
        for (var i = 0; i < members.Length; i++) members[i] = reader.ReadString();
        var request = new BootstrapRequest { Step = step, ClusterId = clusterId, Partitions = partitions, Members = members, Invitation = reader.ReadString() };
        reader.End();
        return request;
    }
}
