using System.Diagnostics;
using System.Security.Cryptography;
using KvStore.Bench.Reports;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Small puts arrive at twice the rate that a closed loop reaches. The nodes share one processor, and the generator
/// has the others, so that its work does not count against them.
/// </summary>
internal sealed class CpuScene(Checks checks, string name, string listener, bool hasManyFlows)
{
    private const int Seconds = 20;

    /// <summary>Refusals begin after a deadline, and then the queue has to drain.</summary>
    private const int OnsetSeconds = 8;

    /// <summary>A shared processor's speed can double within seconds, so both loops alternate, and the median counts.</summary>
    private const int Rounds = 3;

    private const int Keys = 20_000;

    /// <summary>The share of the median's goal that each round must reach.</summary>
    private const double WorstRound = 0.625;

    private const double MinRecovery = 0.7;

    private readonly byte[] _value = RandomNumberGenerator.GetBytes(200);
    private readonly string _prefix = Target.KeyspaceOf(listener);

    /// <summary>The native listener needs more puts in flight to reach its capacity.</summary>
    private int Clients => listener == "native" ? 3000 : 300;

    /// <summary>A refusal over gRPC passes Kestrel, and costs a third of a write.</summary>
    private double MinGoodput => listener == "etcd" ? 0.55 : 0.8;

    public async Task RunAsync(CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux()) throw new PlatformNotSupportedException();
        using var self = Process.GetCurrentProcess();
        var all = (long)self.ProcessorAffinity;
        var first = all & -all;
        if (all == first) throw new InvalidOperationException($"{name} needs two processors");
        using var cluster = new KvdCluster(ClusterOptions.Production);
        try
        {
            // The nodes inherit the affinity.
            Pin(first);
            cluster.Start();
            Pin(all - first);
            await cluster.WaitForBalanceAsync();
            await MeasureAsync(cluster, stop);
        }
        finally
        {
            Pin(all);
        }
    }

    /// <summary>taskset fails if a thread ends meanwhile.</summary>
    private static void Pin(long processors) => Eventually.Holds(
        () => new ProcessRunner("taskset", ["-ap", $"{processors:x}", $"{Environment.ProcessId}"]).Run(),
        result => result.ExitCode == 0);

    private async Task MeasureAsync(KvdCluster cluster, CancellationToken stop)
    {
        await using var tenants = await Tenants.CreateAsync(checks, cluster, stop);
        var targets = (hasManyFlows ? tenants.ManyHosts : tenants.OneHost).ToList();
        using var writer = await WriterGroup.ConnectAsync(
            listener, targets.Select(target => target with { Pipelines = Clients / targets.Count }));
        var warmUp = await PutLoad.ClosedLoopAsync(Keys, Clients, PutAsync, stop);
        var capacity = await CapacityAsync(Keys / warmUp.Seconds, PutAsync, stop);
        var (shares, recoveries) = (new List<double>(), new List<double>());
        while (shares.Count < (hasManyFlows ? 1 : Rounds))
        {
            var (before, round) = (capacity, $"{name}-{shares.Count + 1}");
            var open = await tenants.RunAsync(
                round, _prefix, Seconds, writer,
                () => PutLoad.OpenLoopAsync((int)(2 * before), Seconds, PutAsync, stop), stop);
            checks.Check($"{round}: the generator lags by less than a second ({open.MaxLag:F2} s)", open.MaxLag < 1);
            capacity = await CapacityAsync(before, PutAsync, stop);
            recoveries.Add(capacity / before);
            var mean = (before + capacity) / 2;
            shares.Add(open.Goodput(OnsetSeconds, Seconds) / mean);
            var eachSecond = Enumerable.Range(0, Seconds).Select(second => open.Goodput(second, second + 1) / mean);
            checks.Log($"{round}: in each second: {string.Join(' ', eachSecond.Select(share => $"{share:F1}"))}");
        }

        var figures = $"{string.Join(", ", shares.Select(share => $"{share:F2}"))} after {OnsetSeconds} s";
        var least = MinGoodput * WorstRound;
        checks.Check($"{name}: each round has a goodput of {least:F2} ({figures})", shares.Min() >= least);

        // Otherwise a lasting harm would lower the divisor, and the next round's load.
        var recovery = Statistics.Median(recoveries);
        checks.Check($"{name}: the capacity returns after a flood ({recovery:F2})", recovery >= MinRecovery);
        if (hasManyFlows) return;
        var median = Statistics.Median(shares);
        checks.Check($"{name}: the goodput stays at {MinGoodput} of the capacity ({median:F2})", median >= MinGoodput);

        Task<string> PutAsync(int number) => writer.PutAsync($"{_prefix}heavy/{number % Keys}", _value);
    }

    /// <summary>Runs a closed loop for about five seconds, and returns its rate.</summary>
    private async Task<double> CapacityAsync(double expectedRate, Func<int, Task<string>> put, CancellationToken stop)
    {
        var closed = await PutLoad.ClosedLoopAsync((int)(5 * expectedRate), Clients, put, stop);
        var capacity = closed.Goodput(0, closed.Seconds);
        checks.Check($"{name}: a closed loop succeeds ({capacity:F0} puts/s)", closed.Failures == 0, closed.Tally);
        return capacity;
    }
}
