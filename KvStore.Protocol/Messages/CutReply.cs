using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The answer to a <see cref="CutRequest"/>. Release fills the pause, and Latch and Pin the rest.
/// <code>u16 node, u64 export, u8 flags (1 incremental), u64 time, u32 pause, u64 log time</code>
/// </summary>
/// <param name="IsIncremental">Whether the export has only the changes. Otherwise it has all records.</param>
/// <param name="TimeMs">The cluster time by which the export judges expiry, since the Unix epoch.</param>
/// <param name="PauseUs">How long the partition's writes were paused.</param>
/// <param name="LogTime">The hybrid clock ticks of the last entry that the export reflects.</param>
internal readonly record struct CutReply(
    ushort Node, ulong Export, bool IsIncremental, ulong TimeMs, uint PauseUs = 0, ulong LogTime = 0)
{
    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Node);
        writer.UInt64(Export);
        writer.Bool(IsIncremental);
        writer.UInt64(TimeMs);
        writer.UInt32(PauseUs);
        writer.UInt64(LogTime);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    public static CutReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new(
            reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadBool(), reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadUInt64());
    }
}
