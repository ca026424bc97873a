using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Scrub;

/// <summary>A node's report to the leader on the scrub of its replica.</summary>
/// <remarks>Layout, little-endian: u16 partition, u64 index, u8 state (0 = still reading, 1 = the u128 digest follows, 2 = failed).</remarks>
/// <param name="Index">The entry that asked for the scrub. The node reads the state after this entry.</param>
/// <param name="HasEnded">Whether this is the last report of the scrub.</param>
/// <param name="Digest">Null if the replica was not read to its end.</param>
internal sealed record ReplicaReport(PartitionId Partition, LogIndex Index, bool HasEnded, UInt128? Digest)
{
    private const byte Continues = 0;
    private const byte HasDigest = 1;
    private const byte Failed = 2;

    public void Encode(ByteBuffer body)
    {
        var writer = new WireWriter(body);
        writer.UInt16(Partition.Value);
        writer.UInt64(Index.Value);
        writer.UInt8(Digest is not null ? HasDigest : HasEnded ? Failed : Continues);
        if (Digest is { } digest) writer.UInt128(digest);
        writer.Complete();
    }

    /// <summary>Returns null if the bytes are not a report.</summary>
    public static ReplicaReport? TryDecode(ReadOnlySpan<byte> body) => PeerBody.TryRead(body, Decode, out var report) ? report : null;

    private static ReplicaReport Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (partition, index, state) = (new PartitionId(reader.ReadUInt16()), new LogIndex(reader.ReadUInt64()), reader.ReadUInt8());
        if (state > Failed) throw new WireException(WireError.Malformed, $"a scrub report has the unknown state {state}");
        return new ReplicaReport(partition, index, state != Continues, state == HasDigest ? reader.ReadUInt128() : null);
    }
}
