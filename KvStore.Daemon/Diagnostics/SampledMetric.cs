using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>One time series of a metric: its value, and the values of its labels.</summary>
internal readonly record struct Series(double Value, params string[] Labels);

/// <summary>A row of <see cref="MetricTable"/>: a metric whose series are read from a <see cref="NodeSample"/> at each scrape.</summary>
/// <param name="Read">Returns all series that exist now. A gauge's other series disappear, such as the lag of a removed peer.</param>
internal sealed record SampledMetric(string Name, string Help, bool IsCounter, string[] Labels, Func<NodeSample, IEnumerable<Series>> Read)
{
    /// <summary>Whether a counter drops the series that a sample lacks. A series that returns begins at 0.</summary>
    public bool HasTransientSeries { get; init; }

    /// <param name="read">Returns null if the value is unknown. The scrape then has no series.</param>
    public static SampledMetric Gauge(string name, string help, Func<NodeSample, double?> read) =>
        Gauge(name, help, [], sample => read(sample) is { } value ? [new Series(value)] : []);

    public static SampledMetric Gauge(string name, string help, string[] labels, Func<NodeSample, IEnumerable<Series>> read) =>
        new(name, help, IsCounter: false, labels, read);

    public static SampledMetric Counter(string name, string help, Func<NodeSample, double> read) =>
        Counter(name, help, [], sample => [new Series(read(sample))]);

    public static SampledMetric Counter(string name, string help, string[] labels, Func<NodeSample, IEnumerable<Series>> read) =>
        new(name, help, IsCounter: true, labels, read);

    /// <summary>Creates the metric in a registry. Returns the action that updates it, which only one thread may call at a time.</summary>
    public Action<NodeSample> Register(IMetricFactory factory)
    {
        if (IsCounter)
        {
            var counter = factory.CreateCounter(Name, Help, Labels);
            return sample =>
            {
                if (HasTransientSeries) counter.GetAllLabelValues().ToList().ForEach(counter.RemoveLabelled);
                foreach (var series in Read(sample)) counter.WithLabels(series.Labels).IncTo(series.Value);
            };
        }

        var gauge = factory.CreateGauge(Name, Help, Labels);
        return sample =>
        {
            if (Labels.Length == 0) gauge.Unpublish();
            else gauge.GetAllLabelValues().ToList().ForEach(gauge.RemoveLabelled);
            foreach (var series in Read(sample)) gauge.WithLabels(series.Labels).Set(series.Value);
        };
    }
}
