namespace KvStore.Core.Health;

/// <summary>The voters that some partitions have in common.</summary>
/// <param name="Halves">One list of nodes, or two in joint consensus. A write needs a majority of each.</param>
/// <param name="Example">One of those partitions.</param>
internal sealed record VoterSet(IReadOnlyList<IReadOnlyList<ushort>> Halves, int Example, int Partitions = 1)
{
    public IEnumerable<ushort> Nodes => Halves.SelectMany(half => half).Distinct();

    /// <summary>Returns one set for all that have the same voters.</summary>
    public static VoterSet[] Merge(IEnumerable<VoterSet> sets) =>
    [
        .. sets.GroupBy(set => string.Join('|', set.Halves.Select(half => string.Join(' ', half.Order()))))
            .Select(equal => equal.First() with { Partitions = equal.Sum(set => set.Partitions) }),
    ];

    public bool HasMajority(Func<ushort, bool> isLeft) => Halves.All(half => half.Count(isLeft) * 2 > half.Count);
}
