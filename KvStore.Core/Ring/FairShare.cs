namespace KvStore.Core.Ring;

/// <summary>
/// How many items a node should have, as an exact fraction. Fractions replace doubles, because ceil(1.10 x 10) must be 11
/// on every host.
/// </summary>
internal readonly record struct FairShare(long Numerator, long Denominator)
{
    public double Value => (double)Numerator / Denominator;

    /// <summary>
    /// The share of each node: the mean times its weight. But no failure group can hold more than one replica of a
    /// partition. If the weight of a group asks for more, the group gets exactly one of each, and the others share the rest.
    /// </summary>
    /// <param name="nodes">The weight and the failure group of each node.</param>
    /// <param name="replicas">How many replicas of each partition these nodes hold. They form at least as many groups.</param>
    public static FairShare[] Of(IReadOnlyList<(int Weight, int Group)> nodes, int replicas, int partitionCount)
    {
        var groupWeights = nodes.AggregateBy(node => node.Group, 0L, (sum, node) => sum + node.Weight).ToDictionary();
        var full = new HashSet<int>();
        var itemsLeft = (long)partitionCount * replicas;
        var weightLeft = groupWeights.Values.Sum();
        foreach (var (group, weight) in groupWeights.OrderByDescending(group => group.Value))
        {
            if (weight * itemsLeft <= partitionCount * weightLeft) break;
            full.Add(group);
            itemsLeft -= partitionCount;
            weightLeft -= weight;
        }

        return
        [
            .. nodes.Select(node => full.Contains(node.Group)
                ? new FairShare((long)partitionCount * node.Weight, groupWeights[node.Group])
                : new FairShare(itemsLeft * node.Weight, weightLeft)),
        ];
    }

    /// <summary>Compares how full two nodes are: load over share.</summary>
    public static int CompareUse(int loadA, FairShare a, int loadB, FairShare b) =>
        (loadA * a.Denominator * b.Numerator).CompareTo(loadB * b.Denominator * a.Numerator);

    public FairShare DividedBy(int divisor) => this with { Denominator = Denominator * divisor };

    /// <summary>The largest load within a tolerance, rounded outwards.</summary>
    public int Cap(int percent) => (int)(((Numerator * (100 + percent)) + (Denominator * 100) - 1) / (Denominator * 100));

    /// <summary>The smallest load within a tolerance, rounded outwards.</summary>
    public int Floor(int percent) => (int)(Numerator * (100 - percent) / (Denominator * 100));
}
