using System.ComponentModel;
using System.Globalization;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Http;

/// <summary>Runs wrk against several servers. One wrk calls one address, so each server has its own, and their figures are merged.</summary>
/// <param name="callsPath">A file from <see cref="WriteCalls"/>.</param>
internal sealed class Wrk(IReadOnlyList<string> addresses, int connections, string callsPath)
{
    private const string ResultLabel = "result ";

    private static readonly string ScriptPath = Path.Combine(AppContext.BaseDirectory, "Http", "load.lua");

    public static void WriteCalls(string path, IEnumerable<HttpCall> calls) =>
        File.WriteAllLines(path, calls.Select(static call => $"{call.Method} {call.Target} {call.Body}"));

    /// <param name="serverCpuSeconds">Reads the CPU time that the servers have used so far.</param>
    /// <exception cref="LoadFailedException">A request has failed, or has got an error status.</exception>
    public async Task<LoadResult> MeasureAsync(int seconds, Func<double> serverCpuSeconds, CancellationToken cancellation)
    {
        double cpuBefore = serverCpuSeconds();
        Share[] shares = await Task.WhenAll(Enumerable.Range(0, addresses.Count).Select(server => RunAsync(server, seconds, cancellation)));
        double elapsed = shares.Average(static share => share.Seconds);
        return new LoadResult(
            shares.Sum(static share => share.Requests), elapsed, QuantileUs(shares, 0.50), QuantileUs(shares, 0.99), GeneratorCores: double.NaN,
            (serverCpuSeconds() - cpuBefore) / elapsed, new Dictionary<string, long>());
    }

    /// <summary>Each latency of a share stands for an equal part of that share's requests.</summary>
    private static double QuantileUs(Share[] shares, double quantile)
    {
        double left = quantile * shares.Sum(static share => share.Requests);
        return shares.SelectMany(static share => share.LatenciesUs.Select(us => (Us: us, Requests: (double)share.Requests / share.LatenciesUs.Length)))
            .OrderBy(static step => step.Us).First(step => (left -= step.Requests) <= 0).Us;
    }

    private async Task<Share> RunAsync(int server, int seconds, CancellationToken cancellation)
    {
        int own = (connections + server) / addresses.Count;
        string[] arguments =
        [
            "--threads", "1", "--connections", $"{own}", "--duration", $"{seconds}s", "--timeout", "10s", "--script", ScriptPath,
            $"http://{addresses[server]}", "--", callsPath, $"{server}",
        ];
        CommandRun run;
        try
        {
            run = await CommandRun.RunAsync("wrk", arguments, cancellation);
        }
        catch (Win32Exception error)
        {
            throw new LoadFailedException("wrk is needed: sudo apt-get install wrk", error);
        }
        string[] parts = run.Output.Split(ResultLabel);
        long[] numbers = parts.Length == 2 ? [.. parts[1].Split(' ').Select(static word => long.Parse(word, CultureInfo.InvariantCulture))] : [];
        return numbers is [> 0 and var requests, var microseconds, 0, .. var latencies]
            ? new Share(requests, microseconds / 1e6, latencies)
            : throw new LoadFailedException($"requests to {addresses[server]} have failed:\n{parts[0]}{run.Errors}");
    }

    /// <summary>What one wrk has measured.</summary>
    private sealed record Share(long Requests, double Seconds, long[] LatenciesUs);
}
