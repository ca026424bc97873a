using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// kvd_request_duration_seconds by op, mode and result. A series appears with its first observation; after that an observation
/// finds it by index, without a look-up of labels.
/// </summary>
internal sealed class RequestDurations
{
    private static readonly string[] Operations = ["put", "delete", "batch", "get", "multi_get", "scan"];
    private static readonly string[] Modes = ["fast", "strong", "local", "quorum"];
    private static readonly string[] Results = ["ok", "not_found", "condition_failed", "refused", "unknown"];

    private readonly Histogram _family;
    private readonly Histogram.Child?[] _series = new Histogram.Child?[Operations.Length * Modes.Length * Results.Length];

    public RequestDurations(IMetricFactory factory) => _family = factory.CreateHistogram(
        "kvd_request_duration_seconds",
        "Time from the last byte of a request to its answer, on the node that the client asked.",
        ["op", "mode", "result"],
        new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(50e-6, 2, 18) });

    public void Observe(RequestKind op, RequestMode mode, RequestResult result, double seconds)
    {
        var index = ((((int)op * Modes.Length) + (int)mode) * Results.Length) + (int)result;
        var series = Volatile.Read(ref _series[index]) ?? Create(index, op, mode, result);
        series.Observe(seconds);
    }

    /// <summary>How many requests there were, and how long all of them took together.</summary>
    public (long Count, double Seconds) Total()
    {
        var (count, seconds) = (0L, 0.0);
        foreach (var series in _series)
        {
            if (series is null) continue;
            count += series.Count;
            seconds += series.Sum;
        }

        return (count, seconds);
    }

    /// <summary>How many reads and writes were answered, and how many requests failed.</summary>
    public RequestCounts Outcomes()
    {
        var (reads, writes, failures) = (0L, 0L, 0L);
        for (var i = 0; i < _series.Length; i++)
        {
            if (_series[i] is not { } series) continue;
            if ((RequestResult)(i % Results.Length) is RequestResult.Refused or RequestResult.Unknown) failures += series.Count;
            else if ((RequestMode)(i / Results.Length % Modes.Length) is RequestMode.Fast or RequestMode.Strong) writes += series.Count;
            else reads += series.Count;
        }

        return new RequestCounts((ulong)reads, (ulong)writes, (ulong)failures);
    }

    /// <summary>Two threads may both create it: the family gives both the same child.</summary>
    private Histogram.Child Create(int index, RequestKind op, RequestMode mode, RequestResult result)
    {
        var series = _family.WithLabels(Operations[(int)op], Modes[(int)mode], Results[(int)result]);
        Volatile.Write(ref _series[index], series);
        return series;
    }
}
