using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A set of partitions as a bit map; between nodes it travels in the cursor field of a scan request.</summary>
internal sealed class PartitionSet(int partitionCount)
{
    private readonly byte[] _bits = new byte[partitionCount / 8];

    public ReadOnlyMemory<byte> Bits => _bits;

    public void Add(PartitionId partition) => _bits[partition.Value / 8] |= (byte)(1 << (partition.Value % 8));

    /// <exception cref="WireException">The length does not fit the number of partitions.</exception>
    public static PartitionSet Read(ReadOnlySpan<byte> bits, int partitionCount)
    {
        if (bits.Length != partitionCount / 8) throw new WireException(WireError.Malformed, "a share of a scan without its partitions");
        var set = new PartitionSet(partitionCount);
        bits.CopyTo(set._bits);
        return set;
    }

    public IEnumerable<PartitionId> Members()
    {
        for (var at = 0; at < _bits.Length; at++)
            for (int left = _bits[at]; left != 0; left &= left - 1) yield return new PartitionId((ushort)((8 * at) + int.TrailingZeroCount(left)));
    }
}
