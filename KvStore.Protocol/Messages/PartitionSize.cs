using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>About how much one replica of a partition takes: u16 partition, u64 bytes, u64 min bytes.</summary>
/// <param name="MinBytes">What is left if all writes that await compaction have overwritten others. 0 = unknown.</param>
internal readonly record struct PartitionSize(ushort Partition, ulong Bytes, ulong MinBytes = 0)
{
    public static void Encode(ref WireWriter writer, PartitionSize size)
    {
        writer.UInt16(size.Partition);
        writer.UInt64(size.Bytes);
        writer.UInt64(size.MinBytes);
    }

    public static PartitionSize Decode(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadUInt64());
}
