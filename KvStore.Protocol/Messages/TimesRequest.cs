using System.Buffers;
using System.IO.Hashing;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks when the nodes did their parts of a request that was answered a moment ago.
/// <code>
/// u8 flags (1 a write), u16 partition, u64 index of the write's revision, or XXH3-64 of the key of a get: the latest one counts
/// </code>
/// </summary>
internal readonly record struct TimesRequest(bool IsWrite, ushort Partition, ulong Number)
{
    public static TimesRequest OfWrite(ushort partition, ulong index) => new(true, partition, index);

    public static TimesRequest OfGet(ushort partition, ReadOnlySpan<byte> key) => new(false, partition, NumberOf(key));

    /// <summary>Returns the number by which the nodes remember a get.</summary>
    public static ulong NumberOf(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key);

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(IsWrite);
        writer.UInt16(Partition);
        writer.UInt64(Number);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static TimesRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new TimesRequest(reader.ReadBool(), reader.ReadUInt16(), reader.ReadUInt64());
        reader.End();
        return request;
    }
}
