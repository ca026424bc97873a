using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Tells the receiver to transfer its leadership, and not to lead until it restarts. Repeat it until the <see cref="DrainReply"/> is all zeros.
/// <code>
/// u8 flags (1 undo)
/// </code>
/// </summary>
/// <param name="IsUndo">Ends the drain, so that the node may lead again.</param>
internal readonly record struct DrainRequest(bool IsUndo)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(IsUndo);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static DrainRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new DrainRequest(reader.ReadBool());
        reader.End();
        return request;
    }
}

/// <summary>What is left to drain from the node.</summary>
/// <param name="Led">u32: the partitions that it leads.</param>
/// <param name="AtRiskWrites">u64: the fast writes that it has acknowledged, and that no majority has, as far as it knows. Only its disk may have them.</param>
internal readonly record struct DrainReply(uint Led, ulong AtRiskWrites)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt32(Led);
        writer.UInt64(AtRiskWrites);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static DrainReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new DrainReply(reader.ReadUInt32(), reader.ReadUInt64());
    }
}
