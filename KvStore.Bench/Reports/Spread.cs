namespace KvStore.Bench.Reports;

/// <summary>The median and the range of a figure over the rounds of a measurement.</summary>
internal readonly record struct Spread(double Median, double Min, double Max)
{
    public static Spread Of(IEnumerable<double> rounds)
    {
        double[] values = [.. rounds];
        return new Spread(Statistics.Median(values), values.Min(), values.Max());
    }

    /// <summary>Divides round by round, because the speed of a machine changes less within a round than between rounds.</summary>
    public static Spread OfRatios(IEnumerable<double> ours, IEnumerable<double> other) => Of(ours.Zip(other, static (a, b) => a / b));

    public override string ToString() => $"{TextTable.Number(Median)} ({TextTable.Number(Min)}-{TextTable.Number(Max)})";
}
