using System.Diagnostics;

namespace KvStore.Bench.Load;

/// <summary>Measures a target under a closed-loop <see cref="LoadGenerator"/>, together with the CPU time of the generator and of the servers.</summary>
internal static class ClosedLoop
{
    /// <summary>How long an operation in flight at the end of a run may take to be answered before the run fails.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Runs <paramref name="clients"/> loops on uniformly random keys for the warm-up and then the
    /// measured time. An operation counts if it was acknowledged inside the measured time.
    /// Throws <see cref="TimeoutException"/> if the target stops answering.
    /// </summary>
    /// <param name="serverCpuSeconds">Reads the CPU time that the servers have used so far.</param>
    public static async Task<LoadResult> MeasureAsync(
        ILoadTarget target, KeySpace keys, LoadOperation operation, int clients, LoadTiming timing, Func<double> serverCpuSeconds)
    {
        (TimeSpan warmUp, TimeSpan duration) = timing;
        LoadGenerator load = UniformLoad.Of(target, keys, operation, new LoadSchedule(clients) { WarmUp = warmUp, Duration = duration });
        Task running = load.RunAsync(CancellationToken.None);

        await Task.Delay(warmUp);
        long begin = Stopwatch.GetTimestamp();
        double generatorBefore = Environment.CpuUsage.TotalTime.TotalSeconds;
        double serversBefore = serverCpuSeconds();
        await Task.Delay(duration);
        double generator = Environment.CpuUsage.TotalTime.TotalSeconds - generatorBefore;
        double servers = serverCpuSeconds() - serversBefore;
        double seconds = Stopwatch.GetElapsedTime(begin).TotalSeconds;
        await running.WaitAsync(AnswerTimeout);
        return new LoadResult(
            load.Latencies.Count, duration.TotalSeconds, load.Latencies.QuantileNs(0.50) / 1000.0, load.Latencies.QuantileNs(0.99) / 1000.0,
            generator / seconds, servers / seconds, load.Errors);
    }

    /// <summary>
    /// Writes every key once with <paramref name="clients"/> loops. Throws <see cref="LoadFailedException"/> if a single write fails, because later
    /// measurements would be wrong.
    /// </summary>
    public static Task FillAsync(ILoadTarget target, KeySpace keys, LoadOperation operation, int clients, CancellationToken cancellation) =>
        LoadGenerator.FillAsync(keys.Count, clients, (client, key) => target.RunOnceAsync(client, operation, keys[key], keys.Value), cancellation);
}
