using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Scrub;

/// <summary>What a node tells the primary about the reading of its replica.</summary>
/// <remarks>Layout, little-endian: u16 partition, u64 index of the entry that asked for it, u8 0 = it goes on, 1 = the digest (u128) follows, 2 = it has failed.</remarks>
/// <param name="Index">The state that is read is that after this entry.</param>
/// <param name="HasEnded">Whether nothing more will come.</param>
/// <param name="Digest">Null if the replica was not read to its end.</param>
internal sealed record ReplicaReport(PartitionId Partition, LogIndex Index, bool HasEnded, UInt128? Digest)
{
    private const int HeadBytes = 2 + 8 + 1;
    private const int DigestBytes = 16;
    private const byte Continues = 0;
    private const byte HasDigest = 1;
    private const byte Failed = 2;

    public void Encode(ByteBuffer body)
    {
        var head = body.Take(HeadBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(head, Partition.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(head[2..], Index.Value);
        head[10] = Digest is not null ? HasDigest : HasEnded ? Failed : Continues;
        if (Digest is { } digest) BinaryPrimitives.WriteUInt128LittleEndian(body.Take(DigestBytes), digest);
    }

    /// <summary>Null if the bytes are not a report.</summary>
    public static ReplicaReport? TryDecode(ReadOnlySpan<byte> body)
    {
        if (body.Length < HeadBytes || body[10] > Failed) return null;
        var hasDigest = body[10] == HasDigest;
        if (hasDigest && body.Length < HeadBytes + DigestBytes) return null;
        return new ReplicaReport(
            new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(body)), new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(body[2..])),
            body[10] != Continues, hasDigest ? BinaryPrimitives.ReadUInt128LittleEndian(body[HeadBytes..]) : null);
    }
}
