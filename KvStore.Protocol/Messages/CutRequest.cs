using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A step of a cut. The first three go to the primary, and the others to the node that has the export.</summary>
internal enum CutAction : byte
{
    /// <summary>Succeeds when a quorum has confirmed the primary, and it would accept a latch.</summary>
    Probe = 1,

    /// <summary>Pauses the partition's writes, and pins its state as an export.</summary>
    Latch = 2,

    /// <summary>Pins the state without a pause.</summary>
    Pin = 3,

    /// <summary>Ends the pause. Succeeds only if the pinned state was still the partition's newest.</summary>
    Release = 4,

    /// <summary>Resets the idle timeout of the export.</summary>
    Keep = 5,

    /// <summary>Ends the pause and the export.</summary>
    Drop = 6,
}

/// <summary>
/// One partition's step of a cut, which pins all partitions at the same moment.
/// <code>u8 action, u16 partition, u16 node, u64 export, u16 limit, u64 since, u64 its log time</code>
/// </summary>
/// <param name="Node">The node that has the export, or 0 if the request goes to the primary.</param>
/// <param name="LimitMs">The longest pause.</param>
/// <param name="Since">Asks for only the changes after this log index. 0 asks for all records.</param>
/// <param name="SinceLogTime">The <see cref="CutReply.LogTime"/> of that entry, or 0 if it is unknown.</param>
internal readonly record struct CutRequest(
    CutAction Action, ushort Partition, ushort Node = 0, ulong Export = 0, ushort LimitMs = 0, ulong Since = 0, ulong SinceLogTime = 0)
{
    public bool IsForPrimary => Action <= CutAction.Pin;

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)Action);
        writer.UInt16(Partition);
        writer.UInt16(Node);
        writer.UInt64(Export);
        writer.UInt16(LimitMs);
        writer.UInt64(Since);
        writer.UInt64(SinceLogTime);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static CutRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new CutRequest(
            (CutAction)reader.ReadUInt8(), reader.ReadUInt16(), reader.ReadUInt16(), reader.ReadUInt64(),
            reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadUInt64());
        reader.End();
        return request.Action is >= CutAction.Probe and <= CutAction.Drop && request.IsForPrimary == (request.Node == 0)
            ? request
            : throw new WireException(WireError.Malformed, "the action of the cut is unknown, or does not fit its node");
    }
}
