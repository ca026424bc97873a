using System.CommandLine;
using Grpc.Core;
using KvStore.Bench.Cluster;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Workloads;

/// <summary>`aged`: whether the cost of a steady load grows with time. All cases run at once, each at a fixed rate on a cluster of its own.</summary>
internal sealed class AgedPart(CommonOptions common) : IClusterPart
{
    private const int Periods = 5;
    private const int SmallStoreKeys = 10_000;

    private static readonly ReadOnlyMemory<byte> Record = Suites.Letters(1_000);

    private static readonly Case[] Cases =
    [
        new(new("queue through the listener", static caller => caller.RunJobAsync($"queue/{caller.Number}/", Suites.Value)) { UsesListener = true }, 200),
        new(new("logins with a TTL beside listings", LogInAsync), 100),
        new(new("locks and registrations", ChurnAsync), 20),
        new(new("locks and registrations through the listener", ChurnAsync) { UsesListener = true }, 20),
        new(new("puts into 10 MB", static caller => caller.Store.PutAsync($"record/{caller.Pick(SmallStoreKeys)}", Record)), 100)
        {
            Fill = static caller => caller.FillAsync(SmallStoreKeys, static number => $"record/{number}", Record),
            DiskGoal = Goal.AtMost(350),
        },
    ];

    private readonly Option<int?> _minutes = CommonOptions.Count("--minutes", "aged: how long the loads run (default 25, with --quick ten seconds)");

    public string Name => "aged";

    public IReadOnlyList<Option> Options => [_minutes];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        TimeSpan period = TimeSpan.FromMinutes(arguments.GetValue(_minutes) ?? (arguments.GetValue(common.Quick) ? 1 / 6.0 : 25)) / Periods;
        await using var clusters = new ClusterSet();
        clusters.AddRange(Cases.Select((_, slot) => common.Catalog(arguments).CreateWithListener(slot)));
        await Task.WhenAll(clusters.Select(cluster => cluster.StartAsync(cancellation)));
        ReportRow[][] rows = await Task.WhenAll(Cases.Zip(clusters, (one, cluster) => AgeAsync(one, (KvdCluster)cluster, period, cancellation)));
        return [.. rows.SelectMany(static ofCase => ofCase)];
    }

    private static async Task<ReportRow[]> AgeAsync(Case one, KvdCluster cluster, TimeSpan period, CancellationToken cancellation)
    {
        await WorkloadClients.RunOnceAsync(cluster, one.Workload with { Operation = one.Fill }, cancellation);
        await using var clients = new WorkloadClients(cluster, one.Workload, cancellation);
        var schedule = new LoadSchedule(one.Workload.Clients) { Rate = one.PerSecond, Duration = period };
        var samples = new List<(double CpuUs, double DiskMib, double RssMb, long Missed)>();
        while (samples.Count < Periods)
        {
            (LoadGenerator load, double cpuUs) = await clients.RunAsync(schedule, ErrorOf, cancellation);
            samples.Add((cpuUs, cluster.LargestBytesOf("") / (double)(1 << 20), Memory.LargestMegabytes(cluster), load.Errors.Values.Sum()));
            Console.Error.WriteLine($"{one.Workload.Name}, fifth {samples.Count}: CPU {cpuUs:N0} us, disk {samples[^1].DiskMib:N0} MiB, "
                + $"RSS {samples[^1].RssMb:N0} MB {string.Join(' ', load.Errors)}");
        }
        string name = one.Workload.Name;
        return
        [
            new($"{name}: CPU in the last fifth, over the first", samples[^1].CpuUs, samples[0].CpuUs, null, "us", Goal.AtMost(1.5)),
            new($"{name}: disk of a node, at most", samples.Max(static sample => sample.DiskMib), null, null, "MiB", one.DiskGoal),
            new($"{name}: RSS of a node in the last fifth, over the first", samples[^1].RssMb, samples[0].RssMb, null, "MB", null),
            new($"{name}: operations that failed or did not start", samples.Sum(static sample => sample.Missed), null, null, "", null),
        ];
    }

    /// <summary>An election does not end a long run, but a wrong answer does.</summary>
    private static string? ErrorOf(Exception failure) => (failure as KvException)?.Code.ToString() ?? (failure as RpcException)?.Status.Detail;

    /// <summary>One of 100 users logs in for ten seconds, and lists their logins.</summary>
    private static async Task LogInAsync(Caller caller)
    {
        string user = $"login/{caller.Pick(100)}/";
        await caller.Store.PutAsync($"{user}{caller.Random.NextUInt64():x16}", Suites.Value, TimeSpan.FromSeconds(10));
        await caller.Store.ListAsync(user, limit: 100);
    }

    /// <summary>An instance of one of ten services takes the service's lock, registers, lists the instances, and leaves.</summary>
    private static async Task ChurnAsync(Caller caller)
    {
        int service = caller.Pick(10);
        await caller.Store.LockAsync($"lock/{service}");
        await caller.Store.RegisterAsync(
            $"service/{service}/{caller.Random.NextUInt64():x16}", Suites.Value, () => caller.Store.ListAsync($"service/{service}/", limit: 100));
    }

    private sealed record Case(Workload Workload, int PerSecond)
    {
        public Func<Caller, Task> Fill { get; init; } = static _ => Task.CompletedTask;

        public Goal? DiskGoal { get; init; }
    }
}
