using System.Diagnostics;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>The time from sending a put until the last watcher of its prefix has the event. The samples of all rounds are pooled.</summary>
internal sealed class FanOutScenario(WatcherLayout layout, int puts) : IComparedScenario
{
    private static readonly TimeSpan EventTimeout = TimeSpan.FromSeconds(30);

    private readonly byte[] _prefix = [.. "fan-out/"u8, .. BitConverter.GetBytes(layout.Watchers), .. BitConverter.GetBytes(layout.Clients), (byte)'/'];
    private readonly Dictionary<string, Samples> _samples = [];
    private TaskCompletionSource<long> _lastArrival = new();
    private int _missing;

    /// <summary>Changes are lone ones: each finds the watchers waiting, and the servers at rest.</summary>
    private TimeSpan Pause => TimeSpan.FromMilliseconds(2 + (layout.Watchers / 40));

    public async Task MeasureAsync(ServerCluster cluster, CancellationToken cancellation)
    {
        await using ClientGroup writer = await ClientGroup.ConnectAsync(cluster, 1, cancellation);
        await using ClientGroup watchers = await ClientGroup.ConnectAsync(cluster, layout.Clients, cancellation);
        await watchers.WatchAsync(layout.Watchers, _prefix, OnEvent, cancellation);
        for (int warmUp = 0; warmUp < puts / 4; warmUp++)
            await ChangeAsync(writer[0], warmUp, cancellation);

        _samples.TryAdd(cluster.Name, new Samples());
        Samples samples = _samples[cluster.Name];
        double cpuBefore = cluster.CpuSeconds;
        for (int put = 0; put < puts; put++)
            samples.Latencies.Record((long)(await ChangeAsync(writer[0], put, cancellation)).TotalNanoseconds);
        samples.CpuSeconds += cluster.CpuSeconds - cpuBefore;
    }

    public IEnumerable<ReportRow> Rows()
    {
        ReportRow tail = ComparedRow.Of($"put to {layout}: p99", _samples, static all => all.Latencies.QuantileNs(0.99) / 1e6, "ms", Goal.AtMost(1));
        yield return ComparedRow.Of($"put to {layout}: median", _samples, static all => all.Latencies.QuantileNs(0.5) / 1e6, "ms", Goal.AtMost(1));
        yield return tail;
        yield return ComparedRow.Of($"put to {layout}: servers' CPU", _samples, static all => 1e3 * all.CpuSeconds / all.Latencies.Count, "ms", null);
        if (layout is { Watchers: 1000, Clients: 1000 } && tail.Ours is not null)
            yield return tail with { Name = $"put to {layout}: p99 against 100 ms", Peer = null, Limit = 100 };
    }

    private async Task<TimeSpan> ChangeAsync(ICoordinationClient writer, int number, CancellationToken cancellation)
    {
        await Task.Delay(Pause, cancellation);
        (_lastArrival, _missing) = (new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously), layout.Watchers);
        byte[] key = [.. _prefix, (byte)(number % 16)];
        long sent = Stopwatch.GetTimestamp();
        await writer.PutAsync(key, CoordinationRun.Value);
        try
        {
            return Stopwatch.GetElapsedTime(sent, await _lastArrival.Task.WaitAsync(EventTimeout, cancellation));
        }
        catch (TimeoutException error)
        {
            throw new LoadFailedException($"{_missing} of {layout.Watchers} watchers have not seen a put", error);
        }
    }

    private void OnEvent()
    {
        if (Interlocked.Decrement(ref _missing) == 0)
            _lastArrival.SetResult(Stopwatch.GetTimestamp());
    }

    private sealed class Samples
    {
        public LatencyHistogram Latencies { get; } = new();

        public double CpuSeconds { get; set; }
    }
}
