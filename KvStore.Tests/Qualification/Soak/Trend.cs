namespace KvStore.Tests.Qualification.Soak;

internal readonly record struct Reading(double Second, double Value);

/// <summary>How a measure behaves in the last third of a run.</summary>
/// <param name="Rise">The fitted slope, times the length of that third.</param>
internal readonly record struct Trend(double Mean, double Max, double Rise)
{
    private const int Blocks = 3;

    public double RisePercent => 100 * Rise / Mean;

    /// <summary>Fits a line to the means of three blocks, by least squares.</summary>
    /// <remarks>
    /// In a full run, a block is as long as a node's cycle of garbage collection and flush: ten minutes. A line through
    /// the single readings would take up to a third of that sawtooth's height for a rise.
    /// </remarks>
    /// <exception cref="InvalidOperationException">A block has no reading.</exception>
    public static Trend OfLastThird(IEnumerable<Reading> readings, double runSeconds)
    {
        var third = runSeconds / 3;
        var last = readings.Where(each => each.Second >= 2 * third && each.Second < runSeconds).ToList();
        var means = last.GroupBy(each => (int)(each.Second * Blocks / third)).Select(MeanOf).ToList();
        if (means.Count < Blocks) throw new InvalidOperationException("the last third of the run has too few samples");
        var center = MeanOf(means);
        var slope = means.Sum(each => (each.Second - center.Second) * (each.Value - center.Value))
            / means.Sum(each => Math.Pow(each.Second - center.Second, 2));
        return new Trend(center.Value, last.Max(each => each.Value), slope * third);
    }

    private static Reading MeanOf(IEnumerable<Reading> readings) =>
        new(readings.Average(each => each.Second), readings.Average(each => each.Value));
}
