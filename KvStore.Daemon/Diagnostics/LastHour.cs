using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Diagnostics;

/// <summary>The cluster's health and traffic in the last hour as this node saw them, sampled every ten seconds. The samples take about 35 KB.</summary>
internal sealed class LastHour(IClock clock)
{
    public const int Glances = 3600 / Traffic.Seconds;

    private readonly Glance?[] _ring = new Glance?[Glances];
    private readonly OwnLatency[] _latencies = new OwnLatency[Glances];
    private readonly Lock _gate = new();
    private int _next;
    private long _untilMs = clock.WallMs;

    /// <summary>Called every ten seconds.</summary>
    /// <param name="cluster">Null if this node does not know the cluster's health.</param>
    public void Note(ClusterHealth? cluster, OwnLatency latency = default)
    {
        var sample = cluster is null ? null : Glance.At(cluster);
        lock (_gate)
        {
            _ring[_next] = sample;
            _latencies[_next] = latency;
            _next = (_next + 1) % Glances;
            _untilMs = clock.WallMs;
        }
    }

    /// <summary>Returns the samples, oldest first, and the time of the newest. A sample is null if the node did not run or did not know the health.</summary>
    public (IReadOnlyList<Glance?> Glances, IReadOnlyList<OwnLatency> Latencies, long UntilMs) Read()
    {
        lock (_gate) return ([.. _ring[_next..], .. _ring[.._next]], [.. _latencies[_next..], .. _latencies[.._next]], _untilMs);
    }
}
