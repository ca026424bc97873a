using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Where a snapshot comes from. In the file: u128 snapshot id, u128 cluster id, u16 partitions, u64 begun at, string release.</summary>
/// <param name="Id">A random id of the snapshot.</param>
/// <param name="BeganAtMs">Milliseconds since the Unix epoch.</param>
/// <param name="Release">The release of the program that wrote the file.</param>
internal sealed record SnapshotHead(UInt128 Id, UInt128 ClusterId, ushort Partitions, ulong BeganAtMs, string Release)
{
    internal void Write(ref WireWriter writer)
    {
        writer.UInt128(Id);
        writer.UInt128(ClusterId);
        writer.UInt16(Partitions);
        writer.UInt64(BeganAtMs);
        writer.String(Release);
    }

    internal static SnapshotHead Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new SnapshotHead(reader.ReadUInt128(), reader.ReadUInt128(), reader.ReadUInt16(), reader.ReadUInt64(), reader.ReadString());
    }
}
