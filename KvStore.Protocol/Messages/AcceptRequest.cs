using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What an operator takes responsibility for.</summary>
internal enum AcceptedRisk : byte
{
    /// <summary>The receiver runs on a cloned directory, and takes part although not all members have admitted it.</summary>
    Clone = 1,

    /// <summary>Members ran on old copies of their data, and the cluster stops reporting that.</summary>
    Rollback = 2,
}

/// <summary>
/// An operator accepts that acknowledged writes may be missing. Only a member's local socket accepts the request.
/// <code>
/// u8 risk
/// </code>
/// </summary>
internal sealed record AcceptRequest(AcceptedRisk Risk)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)Risk);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static AcceptRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var risk = (AcceptedRisk)reader.ReadUInt8();
        reader.End();
        return Enum.IsDefined(risk) ? new AcceptRequest(risk) : throw new WireException(WireError.Malformed, $"this node knows no risk {(byte)risk}");
    }
}

/// <summary>The answer to an <see cref="AcceptRequest"/>.</summary>
/// <param name="Nodes">The names of the members concerned. Empty if there was nothing to accept.</param>
internal sealed record AcceptReply(IReadOnlyList<string> Nodes)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Nodes, static (ref WireWriter element, string name) => element.String(name));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static AcceptReply Decode(ReadOnlySpan<byte> body) =>
        new(WireReader.OpenAtEnd(body).ReadList(static (ref WireReader element) => element.ReadString(), ushort.MaxValue));
}
