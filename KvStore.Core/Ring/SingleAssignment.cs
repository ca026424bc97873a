using KvStore.Core.Primitives;

namespace KvStore.Core.Ring;

/// <summary>Chooses one candidate for each partition, within bounds: its preferred primary, or its team.</summary>
/// <param name="candidates">For each partition, the preferred ones first.</param>
internal sealed class SingleAssignment(FairShare[] shares, int tolerancePercent, int[][] candidates)
    : BoundedAssignment(candidates.Length, slotsPerItem: 1, shares, tolerancePercent)
{
    /// <param name="kept">The choice for a partition that stays if the bounds allow it. It need not be a candidate.</param>
    public int[] Choose(Func<int, int> kept)
    {
        for (var item = 0; item < ItemCount; item++)
            if (candidates[item].Contains(kept(item))) Put(item, 0, kept(item));
        Invariant.Check(TryBalance());
        return [.. Enumerable.Range(0, ItemCount).Select(item => NodesOf(item)[0])];
    }

    protected override bool Fits(int item, int node, int leaving) => NodesOf(item)[0] != node && candidates[item].Contains(node);

    protected override ReadOnlySpan<int> Preferences(int item) => candidates[item];

    protected override int RankOf(int item, int node) => Array.IndexOf(candidates[item], node);
}
