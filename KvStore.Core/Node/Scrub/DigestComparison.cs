using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Scrub;

/// <summary>What the digests of a partition's replicas say.</summary>
internal enum Agreement : byte
{
    /// <summary>All replicas hold the same.</summary>
    Equal,

    /// <summary>A majority of replicas holds the same, and the rest differ.</summary>
    MostEqual,

    /// <summary>The replicas differ and no majority agrees, so it is unknown which one is right.</summary>
    NoMajority,

    /// <summary>Too few could be read, and these do not differ.</summary>
    Incomplete,
}

/// <param name="Different">The replicas that do not hold what most do. Empty if there is no majority.</param>
internal sealed record DigestComparison(Agreement Agreement, IReadOnlyList<NodeId> Different)
{
    /// <param name="replicas">The number of the partition's replicas.</param>
    /// <param name="digests">The digests of the replicas that could be read.</param>
    public static DigestComparison Of(int replicas, IReadOnlyDictionary<NodeId, UInt128> digests)
    {
        var groups = digests.OrderBy(entry => entry.Key).GroupBy(entry => entry.Value, entry => entry.Key)
            .OrderByDescending(group => group.Count()).ToList();
        if (groups.Count == 0 || groups[0].Count() * 2 <= replicas)
            return new DigestComparison(groups.Count > 1 ? Agreement.NoMajority : Agreement.Incomplete, []);
        return groups.Count > 1 ? new DigestComparison(Agreement.MostEqual, [.. groups.Skip(1).SelectMany(group => group)])
            : new DigestComparison(digests.Count == replicas ? Agreement.Equal : Agreement.Incomplete, []);
    }
}
