using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>
/// One host sends more puts than narrow volumes take, while another sends a few and holds locks. A store slows down
/// as its data grows. So the capacity and each overload get a new cluster, and count the same seconds of their load.
/// </summary>
internal sealed class OverloadPart(Testbed bed, IOverloadClients clients)
{
    private const int LoadSeconds = 25;
    private const int CountedFromSecond = 20;
    private const int CapacityClients = 64;
    private const int LightRate = 50;
    private const int NormalMs = 1000;
    private const int MaxRecoverySeconds = 30;

    private static readonly Profile Narrow = Profile.Cloud with { Disk = Profile.Cloud.Disk with { MBps = 30 } };
    private static readonly Records Heavy = Records.Large(20_000, 16 << 10);

    public static async Task RunAsync(HardwareRun run, string store)
    {
        Capacity capacity = default;
        await WithClusterAsync(async part => capacity = await part.MeasureCapacityAsync());
        await WithClusterAsync(part => part.OverloadAsync(capacity, 2));
        await WithClusterAsync(part => part.OverloadAsync(capacity, 5));

        Task WithClusterAsync(Func<OverloadPart, Task> measure) => run.WithClusterAsync(store, async bed =>
        {
            await using IOverloadClients clients = bed.IsNative
                ? new KvdOverloadClients((KvdCluster)bed.Cluster)
                : new EtcdOverloadClients(bed.EtcdUrls[await bed.FindLeaderAsync()]);
            await clients.StartAsync(bed.Cancellation);
            bed.Hosts.Use(Narrow);
            await measure(new OverloadPart(bed, clients));
        });
    }

    private async Task<Capacity> MeasureCapacityAsync()
    {
        int successes = 0;
        var schedule = new LoadSchedule(CapacityClients)
        {
            WarmUp = bed.Window(CountedFromSecond),
            Duration = bed.Window(LoadSeconds - CountedFromSecond),
        };
        var load = new LoadGenerator(
            schedule,
            (int _, ref LoadRandom _) => RequirePutAsync(),
            static failure => failure is LoadFailedException or TimeoutException ? failure.Message : null);
        Capacity capacity = await bed.MeasureAsync(async () =>
        {
            await load.RunAsync(bed.Cancellation);
            bed.Cancellation.ThrowIfCancellationRequested();
            return new Capacity(
                successes / bed.Window(LoadSeconds).TotalSeconds, load.Latencies.Count / schedule.Duration.TotalSeconds);
        });
        bed.Report("overload: capacity of the whole load", capacity.Whole, "1/s");
        bed.Report("overload: capacity at its end", capacity.AtEnd, "1/s");
        return capacity.AtEnd > 0 ? capacity : throw new LoadFailedException("the closed loop has stalled");

        async ValueTask RequirePutAsync()
        {
            Answer answer = await PutAsync().AsTask().WaitAsync(TimeSpan.FromMilliseconds(OpenLoop.UsualDeadlineMs));
            if (answer != Answer.Succeeded)
                throw new LoadFailedException($"{answer}");
            Interlocked.Increment(ref successes);
        }
    }

    private async Task OverloadAsync(Capacity capacity, int factor)
    {
        Task end = bed.WaitAsync(LoadSeconds);
        Task<Samples> heavyLoad = bed.MeasureAsync(() => new OpenLoop(factor * capacity.Whole, PutAsync).RunAsync(end));
        Task<Samples> lightLoad = bed.Clients.Loop(LoadOperation.StrongPut, LightRate).RunAsync(end);
        Task<double> recovery = SecondsUntilNormalAsync(end);
        await Task.WhenAll(heavyLoad, lightLoad, recovery);
        (Samples heavy, Samples light) = (await heavyLoad, await lightLoad);

        double goodput = heavy.Goodput(bed.Window(CountedFromSecond), bed.Window(LoadSeconds));
        Report("goodput over capacity", goodput / capacity.AtEnd, "x", Goal.AtLeast(0.8));
        Report("goodput at the end", goodput, "1/s");
        Report("goodput of the whole load", heavy.Goodput(TimeSpan.Zero, bed.Window(LoadSeconds)), "1/s");
        Report("refusals", heavy.Count(Answer.Refused), "puts");
        Report("timeouts", heavy.Count(Answer.TimedOut), "puts", Goal.AtMost(0));
        Report("other failures", heavy.Count(Answer.Failed), "puts", Goal.AtMost(0));
        Report("time until normal", await recovery, "s", Goal.AtMost(2));
        Report("light client's successes", light.Percent(Answer.Succeeded), "%", Goal.AtLeast(99));
        Report("light client's p99", light.QuantileMs(0.99), "ms");
        Report("locks lost", clients.LostLocks, "locks", Goal.AtMost(0));
        Report("peak memory", bed.Cluster.Processes.Max(static each => each.PeakResidentBytes) / 1e6, "MB");
        if (bed.Cluster.Processes.FirstOrDefault(static each => each.HasExited) is { } ended)
            throw new LoadFailedException($"{ended.Name} has ended: {ended.LogTail()}");

        void Report(string what, double figure, string unit, Goal? goal = null) =>
            bed.Report($"overload at {factor} x: {what}", figure, unit, goal);
    }

    /// <summary>From the end of the load until all puts of half a second have succeeded, each within a second.</summary>
    private async Task<double> SecondsUntilNormalAsync(Task end)
    {
        await end;
        double startMs = Monotonic.NowMs;
        double maxSeconds = bed.Window(MaxRecoverySeconds).TotalSeconds;
        while (true)
        {
            var probe = new OpenLoop(LightRate, () => bed.Clients.SendAsync(LoadOperation.StrongPut, Records.Small))
            {
                DeadlineMs = NormalMs,
            };
            Samples puts = await probe.RunAsync(Task.Delay(500, bed.Cancellation));
            double seconds = (Monotonic.NowMs - startMs) / 1e3;
            if (puts.Failures == 0 || seconds >= maxSeconds)
                return Math.Min(seconds, maxSeconds);
        }
    }

    private ValueTask<Answer> PutAsync() => clients.PutAsync(Heavy.AnyKey(), Heavy.AnyValue());

    /// <summary>The puts a second of a closed loop: in all its seconds, and in the counted ones.</summary>
    private readonly record struct Capacity(double Whole, double AtEnd);
}
