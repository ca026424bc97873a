using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>About how much one replica of a partition takes: u16 partition, u64 bytes.</summary>
internal readonly record struct PartitionSize(ushort Partition, ulong Bytes)
{
    public static void Encode(ref WireWriter writer, PartitionSize size)
    {
        writer.UInt16(size.Partition);
        writer.UInt64(size.Bytes);
    }

    public static PartitionSize Decode(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadUInt64());
}
