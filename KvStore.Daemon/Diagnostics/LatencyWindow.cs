using KvStore.Daemon.Measurement;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Percentiles over about the last minute. The buckets are logarithmic, 32 per doubling, so a percentile is at most 3.2 % too high and never too low.
/// <see cref="LatencyHistogram"/> uses the same scheme with finer buckets. An observation is one interlocked increment, on any thread. The window is a ring of
/// slices, and <see cref="Advance"/> drops the oldest.
/// </summary>
internal sealed class LatencyWindow
{
    /// <summary>How often <see cref="Advance"/> is to be called: six slices make the minute.</summary>
    public static readonly TimeSpan SliceTime = TimeSpan.FromSeconds(Traffic.Seconds);

    private const int Slices = 6;
    private const int HalfBits = 5;

    private static readonly int s_buckets = LatencyHistogram.IndexOf(LatencyHistogram.LimitNs, HalfBits) + 1;

    private readonly long[][] _slices = [.. Enumerable.Range(0, Slices).Select(_ => new long[s_buckets])];
    private long[] _current;
    private int _currentIndex;

    public LatencyWindow() => _current = _slices[0];

    /// <summary>Counts one duration. Allocates nothing, takes no lock.</summary>
    public void Observe(long nanoseconds) =>
        Interlocked.Increment(ref Volatile.Read(ref _current)[LatencyHistogram.IndexOf(Math.Clamp(nanoseconds, 0, LatencyHistogram.LimitNs), HalfBits)]);

    /// <summary>
    /// Starts the next slice in place of the oldest. One caller at a time. A concurrent observation may still land in the previous slice, where it only counts
    /// as slightly older.
    /// </summary>
    public void Advance()
    {
        _currentIndex = (_currentIndex + 1) % Slices;
        Array.Clear(_slices[_currentIndex]);
        Volatile.Write(ref _current, _slices[_currentIndex]);
    }

    /// <summary>
    /// For each quantile (0 to 1) the duration in nanoseconds that this share of the observations did not exceed; NaN if there were none.
    /// </summary>
    public double[] Quantiles(params ReadOnlySpan<double> quantiles) => Quantiles(_slices, quantiles);

    /// <summary>The same since the last <see cref="Advance"/>.</summary>
    public double[] NewestQuantiles(params ReadOnlySpan<double> quantiles) => Quantiles([Volatile.Read(ref _current)], quantiles);

    /// <summary>The quantiles of the observations of this window and another.</summary>
    public double[] QuantilesWith(LatencyWindow other, params ReadOnlySpan<double> quantiles) => Quantiles([.. _slices, .. other._slices], quantiles);

    /// <summary>The same since the last <see cref="Advance"/> of each.</summary>
    public double[] NewestQuantilesWith(LatencyWindow other, params ReadOnlySpan<double> quantiles) =>
        Quantiles([Volatile.Read(ref _current), Volatile.Read(ref other._current)], quantiles);

    private static double[] Quantiles(ReadOnlySpan<long[]> slices, ReadOnlySpan<double> quantiles)
    {
        var counts = new long[s_buckets];
        foreach (var slice in slices)
        {
            for (var i = 0; i < s_buckets; i++) counts[i] += Volatile.Read(ref slice[i]);
        }

        var total = counts.Sum();
        var result = new double[quantiles.Length];
        for (var i = 0; i < quantiles.Length; i++)
            result[i] = total == 0 ? double.NaN : ValueAtRank(counts, Math.Max(1, (long)Math.Ceiling(quantiles[i] * total)));
        return result;
    }

    private static double ValueAtRank(long[] counts, long rank)
    {
        var seen = 0L;
        for (var bucket = 0; bucket < s_buckets; bucket++)
        {
            seen += counts[bucket];
            if (seen >= rank) return LatencyHistogram.HighestOf(bucket, HalfBits);
        }

        return LatencyHistogram.LimitNs;
    }
}
