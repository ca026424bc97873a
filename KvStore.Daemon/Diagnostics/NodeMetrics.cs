using System.Globalization;
using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// The metrics of one node, in a registry of its own (several nodes may live in one process). What happens is observed here as it happens,
/// from any thread, without allocation; what merely is (<see cref="NodeSample"/>) is read when somebody asks.
/// </summary>
public sealed class NodeMetrics : IDisposable
{
    private const double SecondsPerNanosecond = 1e-9;

    private static readonly double[] Quantiles = [0.5, 0.95, 0.99, 0.999];

    private readonly CollectorRegistry _registry = Metrics.NewCustomRegistry();
    private readonly RequestDurations _requestDurations;
    private readonly LatencyWindow _requestWindow = new();
    private readonly LatencyWindow _syncWindow = new();
    private readonly Histogram _syncDurations;
    private readonly Histogram _batchRecords;
    private readonly Action<NodeSample>[] _sampled;
    private readonly ProcessMetrics _process;
    private readonly Lock _exporting = new();
    private readonly Timer _advance;
    private Func<NodeSample> _readSample = () => NodeSample.None;
    private RequestCounts _counted;
    private Traffic _traffic = Traffic.None;

    /// <summary>Starts a timer that calls <see cref="Advance"/>; <see cref="Dispose"/> ends it.</summary>
    /// <param name="version">What kvd_build_info says.</param>
    public NodeMetrics(string version)
    {
        // Exemplars would look up the current Activity at every observation.
        var factory = Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        _requestDurations = new RequestDurations(factory);
        _syncDurations = factory.CreateHistogram(
            "kvd_wal_fsync_duration_seconds", "Duration of one fdatasync of the log.",
            new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(25e-6, 2, 19) });
        _batchRecords = factory.CreateHistogram(
            "kvd_wal_batch_records", "Records that one fdatasync made durable.",
            new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(1, 2, 14) });
        _sampled = [.. MetricTable.Rows.Select(row => row.Register(factory))];
        _process = new ProcessMetrics(factory);
        factory.CreateGauge("kvd_build_info", "1, with the version in a label.", ["version"]).WithLabels(version).Set(1);
        _advance = new Timer(_ => Advance(), null, LatencyWindow.SliceTime, LatencyWindow.SliceTime);
    }

    /// <summary>What clients asked of this node before the last <see cref="Advance"/>.</summary>
    public Traffic Traffic => Volatile.Read(ref _traffic);

    /// <summary>What clients have asked of this node since it started.</summary>
    public RequestCounts Counts => _requestDurations.Outcomes();

    /// <summary>From now on a scrape reads the node's figures here, on the scraper's thread.</summary>
    public void ReadSamplesFrom(Func<NodeSample> read) => Volatile.Write(ref _readSample, read);

    /// <summary>One request was answered, <paramref name="durationNs"/> nanoseconds after it had arrived.</summary>
    public void ObserveRequest(RequestKind op, RequestMode mode, RequestResult result, long durationNs)
    {
        _requestDurations.Observe(op, mode, result, durationNs * SecondsPerNanosecond);
        _requestWindow.Observe(durationNs);
    }

    /// <summary>One fdatasync of the log took <paramref name="durationNs"/> nanoseconds and made so many records durable.</summary>
    public void ObserveWalSync(long durationNs, int records)
    {
        _syncDurations.Observe(durationNs * SecondsPerNanosecond);
        _batchRecords.Observe(records);
        _syncWindow.Observe(durationNs);
    }

    /// <summary>A percentile (0 to 1) of fdatasync over the last minute, in nanoseconds; NaN if there was none.</summary>
    public double WalSyncQuantileNs(double quantile) => _syncWindow.Quantiles(quantile)[0];

    /// <summary>All metrics in the text format of Prometheus. Throws what reading the figures throws.</summary>
    public ReadOnlyMemory<byte> ExportText()
    {
        using var text = new MemoryStream();
        var sample = Volatile.Read(ref _readSample)();

        // One scrape at a time: another one would find some series missing, because this one takes old ones away before it sets the new ones.
        lock (_exporting)
        {
            foreach (var update in _sampled) update(sample);
            _process.Update();

            // Nothing in it waits, because the stream is memory.
            _registry.CollectAndExportAsTextAsync(text).GetAwaiter().GetResult();
        }

        text.Write(Encoding.UTF8.GetBytes(RequestLatencies()));
        return text.ToArray();
    }

    public void Dispose() => _advance.Dispose();

    /// <summary>Called every ten seconds: sums them up, and ages the latency windows.</summary>
    internal void Advance()
    {
        var counted = _requestDurations.Outcomes();
        var latencies = _requestWindow.NewestQuantiles(0.5, 0.99);
        Volatile.Write(ref _traffic, new Traffic
        {
            Reads = (uint)(counted.Reads - _counted.Reads),
            Writes = (uint)(counted.Writes - _counted.Writes),
            Failures = (uint)(counted.Failures - _counted.Failures),
            MedianUs = Microseconds(latencies[0]),
            P99Us = Microseconds(latencies[1]),
        });
        _counted = counted;
        _requestWindow.Advance();
        _syncWindow.Advance();
    }

    private static uint Microseconds(double nanoseconds) => double.IsNaN(nanoseconds) ? 0 : (uint)Math.Min(nanoseconds / 1000, uint.MaxValue);

    /// <summary>A summary whose quantiles come from elsewhere, which the library cannot express.</summary>
    private string RequestLatencies()
    {
        const string name = "kvd_request_latency_seconds";
        var text = new StringBuilder($"# HELP {name} Time from a request to its answer; quantiles over the last minute, NaN without requests.\n# TYPE {name} summary\n");
        var latencies = _requestWindow.Quantiles(Quantiles);
        for (var i = 0; i < Quantiles.Length; i++)
            text.Append(CultureInfo.InvariantCulture, $"{name}{{quantile=\"{Quantiles[i]}\"}} {latencies[i] * SecondsPerNanosecond}\n");
        var (count, seconds) = _requestDurations.Total();
        return text.Append(CultureInfo.InvariantCulture, $"{name}_sum {seconds}\n{name}_count {count}\n").ToString();
    }
}
