using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Scrub;

/// <summary>The leader's notice that a replica differed from the majority after the entry at <paramref name="Index"/>, so that it must halt.</summary>
/// <remarks>Layout, little-endian: u16 partition, u64 replica id, u64 index.</remarks>
internal sealed record DivergenceNotice(PartitionId Partition, ReplicaId Replica, LogIndex Index)
{
    public void Encode(ByteBuffer body)
    {
        var writer = new WireWriter(body);
        writer.UInt16(Partition.Value);
        writer.UInt64(Replica.Value);
        writer.UInt64(Index.Value);
        writer.Complete();
    }

    /// <summary>Returns null if the body is truncated.</summary>
    public static DivergenceNotice? TryDecode(ReadOnlySpan<byte> body) => PeerBody.TryRead(body, Decode, out var notice) ? notice : null;

    private static DivergenceNotice Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        return new DivergenceNotice(new PartitionId(reader.ReadUInt16()), new ReplicaId(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64()));
    }
}
