using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// The metrics of one node, in a registry of their own, because several nodes may share a process. Events are observed as they happen, on any thread and
/// without allocation. The metrics of <see cref="MetricTable"/> are read at each scrape.
/// </summary>
internal sealed class NodeMetrics : IDisposable
{
    private const double SecondsPerNanosecond = 1e-9;

    private static readonly double[] Quantiles = [0.5, 0.95, 0.99, 0.999];

    private readonly CollectorRegistry _registry = Metrics.NewCustomRegistry();
    private readonly RequestDurations _requestDurations;
    private readonly LatencyWindow _readWindow = new();
    private readonly LatencyWindow _writeWindow = new();
    private readonly LatencyWindow _syncWindow = new();
    private readonly Histogram _syncDurations;
    private readonly Histogram _batchRecords;
    private readonly Action<NodeSample>[] _sampled;
    private readonly ProcessMetrics _process;
    private readonly Lock _exporting = new();
    private readonly Timer _advance;
    private Func<NodeSample> _readSample = () => NodeSample.None;
    private long _accessRefusals;
    private RequestCounts _counted;
    private Traffic _traffic = Traffic.None;
    private StrongBox<OwnLatency> _latency = new();

    /// <summary>Starts a timer that calls <see cref="Advance"/>; <see cref="Dispose"/> ends it.</summary>
    /// <param name="version">The version label of kvd_build_info.</param>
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

    /// <summary>The client traffic in the ten seconds before the last <see cref="Advance"/>.</summary>
    public Traffic Traffic => Volatile.Read(ref _traffic);

    /// <summary>The client requests since the start. A refusal of a token counts as a failure.</summary>
    public RequestCounts Counts
    {
        get
        {
            var served = _requestDurations.Outcomes();
            return served with { Failures = served.Failures + (ulong)AccessRefusals };
        }
    }

    internal long AccessRefusals => Volatile.Read(ref _accessRefusals);

    /// <summary>The latency of reads and of writes in the same ten seconds as <see cref="Traffic"/>.</summary>
    internal OwnLatency Latency => Volatile.Read(ref _latency).Value;

    /// <summary>Sets the source of samples, which a scrape calls on its own thread.</summary>
    public void ReadSamplesFrom(Func<NodeSample> read) => Volatile.Write(ref _readSample, read);

    /// <summary>One request was answered, <paramref name="durationNs"/> nanoseconds after it had arrived.</summary>
    public void ObserveRequest(RequestKind op, RequestMode mode, RequestResult result, long durationNs)
    {
        _requestDurations.Observe(op, mode, result, durationNs * SecondsPerNanosecond);
        (mode is RequestMode.Fast or RequestMode.Strong ? _writeWindow : _readWindow).Observe(durationNs);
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

    /// <summary>Returns all metrics in the Prometheus text format. Exceptions of the sample source pass through.</summary>
    /// <param name="namesTokens">If not, all tokens share one series.</param>
    public ReadOnlyMemory<byte> ExportText(bool namesTokens = true)
    {
        using var text = new MemoryStream();
        var sample = Volatile.Read(ref _readSample)();
        if (!namesTokens) sample = sample.WithoutTokenNames();

        // Scrapes run one at a time, because an update removes a gauge's series before it sets them again.
        lock (_exporting)
        {
            foreach (var update in _sampled) update(sample);
            _process.Update();

            // This never blocks, because the stream is in memory.
            _registry.CollectAndExportAsTextAsync(text).GetAwaiter().GetResult();
        }

        text.Write(Encoding.UTF8.GetBytes(RequestLatencies()));
        return text.ToArray();
    }

    public void Dispose() => _advance.Dispose();

    internal void CountAccessRefusal() => Interlocked.Increment(ref _accessRefusals);

    /// <summary>Sums up the traffic of the last ten seconds, and advances the latency windows.</summary>
    internal void Advance()
    {
        var counted = Counts;
        var latencies = _readWindow.NewestQuantilesWith(_writeWindow, 0.5, 0.99);
        var (reads, writes) = (_readWindow.NewestQuantiles(0.5, 0.99), _writeWindow.NewestQuantiles(0.5, 0.99));
        Volatile.Write(ref _latency, new(new OwnLatency(Microseconds(reads[0]), Microseconds(reads[1]), Microseconds(writes[0]), Microseconds(writes[1]))));
        Volatile.Write(ref _traffic, new Traffic
        {
            Reads = (uint)(counted.Reads - _counted.Reads),
            Writes = (uint)(counted.Writes - _counted.Writes),
            Failures = (uint)(counted.Failures - _counted.Failures),
            MedianUs = Microseconds(latencies[0]),
            P99Us = Microseconds(latencies[1]),
        });
        _counted = counted;
        _readWindow.Advance();
        _writeWindow.Advance();
        _syncWindow.Advance();
    }

    private static uint Microseconds(double nanoseconds) => double.IsNaN(nanoseconds) ? 0 : (uint)Math.Min(nanoseconds / 1000, uint.MaxValue);

    /// <summary>Formats the latency summary by hand, because the library cannot export quantiles that it has not computed.</summary>
    private string RequestLatencies()
    {
        const string name = "kvd_request_latency_seconds";
        var text = new StringBuilder(
            $"# HELP {name} Time from a request to its answer; quantiles over the last minute, NaN without requests.\n# TYPE {name} summary\n");
        var latencies = _readWindow.QuantilesWith(_writeWindow, Quantiles);
        for (var i = 0; i < Quantiles.Length; i++)
            text.Append(CultureInfo.InvariantCulture, $"{name}{{quantile=\"{Quantiles[i]}\"}} {latencies[i] * SecondsPerNanosecond}\n");
        var (count, seconds) = _requestDurations.Total();
        return text.Append(CultureInfo.InvariantCulture, $"{name}_sum {seconds}\n{name}_count {count}\n").ToString();
    }
}
