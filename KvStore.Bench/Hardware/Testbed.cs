using KvStore.Bench.Cluster;
using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>A running cluster on emulated hosts, with its clients.</summary>
internal sealed class Testbed(HardwareRun run, EmulatedHosts hosts, ServerCluster cluster, ClientPool clients)
{
    /// <summary>The requests a second of a load that only probes the latency.</summary>
    public const int ProbeRate = 200;

    private Dictionary<string, object> _use = [];

    public EmulatedHosts Hosts => hosts;

    public ServerCluster Cluster => cluster;

    public ClientPool Clients => clients;

    public bool IsQuick => run.IsQuick;

    public CancellationToken Cancellation => run.Cancellation;

    /// <summary>Whether the clients use kvd's own protocol, with which every node is a primary.</summary>
    public bool IsNative => cluster.Name == "kvd";

    /// <summary>The URLs of etcd's API. Redis has none.</summary>
    public IReadOnlyList<string> EtcdUrls =>
        (cluster as KvdCluster)?.EtcdUrls ?? (cluster as EtcdCluster)?.ClientUrls ?? [];

    /// <summary>The server that leads etcd's keys, or the primary of Redis.</summary>
    public async Task<int> FindLeaderAsync()
    {
        if (EtcdUrls.Count == 0)
            return 0;
        string url = await EtcdTarget.FindLeaderAsync(EtcdUrls, pinned: null, Cancellation)
            ?? throw new LoadFailedException("the members know no leader");
        return EtcdUrls.ToList().IndexOf(url);
    }

    /// <summary>A new kvd cluster takes ten seconds to spread its primaries.</summary>
    public Task WaitForBalanceAsync() =>
        cluster is KvdCluster kvd && !IsQuick ? kvd.WaitForBalanceAsync(Cancellation) : Task.CompletedTask;

    /// <summary>The length of a window, which is shorter in a quick run.</summary>
    public TimeSpan Window(double seconds) => TimeSpan.FromSeconds(IsQuick ? seconds / 5 : seconds);

    public Task WaitAsync(double seconds) => Task.Delay(Window(seconds), Cancellation);

    /// <summary>Measures strong puts of small records until <paramref name="end"/> has ended.</summary>
    public Task<Samples> ProbeAsync(Task end) =>
        MeasureAsync(() => clients.Loop(LoadOperation.StrongPut, ProbeRate).RunAsync(end));

    /// <summary>Reports the latency of an operation after a warm-up, if the store has that operation.</summary>
    public async Task MeasureLatencyAsync(string what, LoadOperation operation, int rate, double seconds)
    {
        if (!clients.Supports(operation))
            return;
        await clients.Loop(operation, rate).RunAsync(WaitAsync(0.1));
        OpenLoop loop = clients.Loop(operation, rate);
        ReportLatency($"{what}, {rate}/s", await MeasureAsync(() => loop.RunAsync(WaitAsync(seconds))));
    }

    /// <summary>Waits until the disks were nearly idle for so long, but for at most a minute.</summary>
    public async Task SettleAsync(double idleSeconds)
    {
        const int stepMs = 100;
        const int idleBytesPerStep = 200_000;
        for (int idleMs = 0, waitedMs = 0; idleMs < idleSeconds * 1e3 && waitedMs < 60_000; waitedMs += stepMs)
        {
            long before = WrittenBytes();
            await Task.Delay(stepMs, Cancellation);
            idleMs = WrittenBytes() - before < idleBytesPerStep ? idleMs + stepMs : 0;
        }

        long WrittenBytes() => hosts.Emulators.Sum(static each => each.State.WrittenBytes);
    }

    /// <summary>Runs a measurement. The figures that are reported next have its use of the machine.</summary>
    public async Task<T> MeasureAsync<T>(Func<Task<T>> measure)
    {
        // No collection of earlier garbage shall count as the store's latency.
        GC.Collect(1);
        var before = new MachineUse(hosts, cluster);
        T result = await measure();
        _use = new MachineUse(hosts, cluster).Since(before);
        Console.WriteLine($"  [{string.Join(", ", _use.Select(static use => $"{use.Key} {use.Value:0.00}"))}]");
        return result;
    }

    public void Report(string what, double figure, string unit, Goal? goal = null) =>
        run.Report(FigureRow.Of(cluster, what, figure, unit, goal) with { Details = _use });

    public void ReportLatency(string what, Samples samples)
    {
        _use = new(_use) { ["failures"] = (double)samples.Failures };
        Report($"{what}: median", samples.QuantileMs(0.5), "ms");
        Report($"{what}: p99", samples.QuantileMs(0.99), "ms");
    }

    /// <summary>Also reports a quantile over that of an undisturbed window.</summary>
    public void ReportSlowdown(string what, Samples samples, Samples undisturbed, double fraction, double goal)
    {
        ReportLatency(what, samples);
        double ratio = samples.QuantileMs(fraction) / undisturbed.QuantileMs(fraction);
        Report($"{what}: slowdown at p{fraction * 100:0}", ratio, "x", Goal.AtMost(goal));
    }
}
