using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What an operator takes responsibility for.</summary>
public enum AcceptedRisk : byte
{
    /// <summary>The receiver runs on a cloned directory, and takes part although not all members have admitted it.</summary>
    Clone = 1,

    /// <summary>Members ran on old copies of their data, and the cluster stops reporting that.</summary>
    Rollback = 2,
}

/// <summary>
/// An operator accepts that acknowledged writes may be missing. Only the local socket of a member takes that.
/// <code>
/// u8 risk
/// </code>
/// </summary>
public sealed record AcceptRequest(AcceptedRisk Risk)
{
    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)Risk);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static AcceptRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var risk = (AcceptedRisk)reader.ReadUInt8();
        reader.End();
        return Enum.IsDefined(risk) ? new AcceptRequest(risk) : throw new WireException(WireError.Malformed, $"this node knows no risk {(byte)risk}");
    }
}

/// <summary>The answer to an <see cref="AcceptRequest"/>.</summary>
/// <param name="Nodes">List of strings: the names of the members that it was about. Empty if there was nothing to accept.</param>
public sealed record AcceptReply(IReadOnlyList<string> Nodes)
{
    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Nodes, static (ref WireWriter element, string name) => element.String(name));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static AcceptReply Decode(ReadOnlySpan<byte> body) =>
        new(WireReader.OpenAtEnd(body).ReadList(static (ref WireReader element) => element.ReadString(), ushort.MaxValue));
}
