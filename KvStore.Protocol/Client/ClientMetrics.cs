using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;

namespace KvStore.Protocol.Client;

/// <summary>The instruments of all clients in the process, by OpenTelemetry's database conventions.</summary>
internal sealed class ClientMetrics
{
    private const string Switch = "System.Diagnostics.Metrics.Meter.IsSupported";

    private static readonly ClientMetrics? s_shared = IsSupported ? new(new Meter(KvClient.MeterName)) : null;

    private readonly ConcurrentDictionary<string, int> _connections = new(StringComparer.Ordinal);
    private readonly Histogram<double> _duration;
    private readonly Counter<long> _retries;

    private ClientMetrics(Meter meter)
    {
        double[] buckets = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10];
        _duration = meter.CreateHistogram(
            "db.client.operation.duration", "s", "Duration of a request, with its retries.", tags: null,
            new InstrumentAdvice<double> { HistogramBucketBoundaries = buckets });
        _retries = meter.CreateCounter<long>("kvd.client.retries", "{retry}", "Attempts after a request's first.");
        meter.CreateObservableUpDownCounter(
            "db.client.connection.count", Connections, "{connection}", "Open connections to each node.");
    }

    public static bool HasListeners =>
        s_shared is { } metrics && (metrics._duration.Enabled || metrics._retries.Enabled);

    /// <summary>False in a program with the build property MetricsSupport=false. Trimming then removes all this.</summary>
    [FeatureSwitchDefinition(Switch)]
    private static bool IsSupported => !AppContext.TryGetSwitch(Switch, out var isOn) || isOn;

    public static void OnRequest(TimeSpan duration, int retries, in TagList tags)
    {
        s_shared?._duration.Record(duration.TotalSeconds, tags);
        if (retries > 0) s_shared?._retries.Add(retries, tags);
    }

    /// <summary>Counts also without a listener, because one that comes later must see the open connections.</summary>
    public static void CountConnections(string address, int change) =>
        s_shared?._connections.AddOrUpdate(address, change, (_, count) => count + change);

    /// <summary>Requests share a connection, so the client has no idle ones.</summary>
    private IEnumerable<Measurement<int>> Connections() => _connections.Select(node => new Measurement<int>(
        node.Value, new("db.client.connection.pool.name", node.Key), new("db.client.connection.state", "used")));
}
