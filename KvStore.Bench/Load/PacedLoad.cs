namespace KvStore.Bench.Load;

/// <summary>Measures a target under an open-loop <see cref="LoadGenerator"/> for as long as another task runs.</summary>
internal sealed class PacedLoad(ILoadTarget target, KeySpace keys, LoadOperation operation, double perSecond)
{
    /// <summary>The maximum number of operations in flight. Further ones wait, and their latency grows.</summary>
    public const int Clients = 256;

    /// <summary>Runs until <paramref name="end"/> has ended. The target is connected for <see cref="Clients"/> clients.</summary>
    public async Task<PacedResult> RunAsync(Task end)
    {
        LoadGenerator load = UniformLoad.Of(target, keys, operation, new LoadSchedule(Clients) { Rate = perSecond });
        Task running = load.RunAsync(CancellationToken.None);
        await end.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        load.Finish();
        await running;
        await end;
        LatencyHistogram latencies = load.Latencies;
        return new PacedResult(latencies.Count, latencies.QuantileNs(0.50) / 1e6, latencies.QuantileNs(0.99) / 1e6, load.Errors.Values.Sum());
    }
}

/// <summary>What a <see cref="PacedLoad"/> saw. Latencies in milliseconds.</summary>
internal sealed record PacedResult(long Operations, double P50Ms, double P99Ms, long Failures);
