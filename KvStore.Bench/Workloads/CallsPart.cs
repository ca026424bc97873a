using System.CommandLine;
using System.Globalization;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Bench.Cluster;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Peers.Redis;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Workloads;

/// <summary>The CPU time of calls in Python and Node, beside redis-py and ioredis on Valkey, and etcd.</summary>
/// <remarks>
/// A script gets a store's URL, a call and a count. It makes that many calls twice, and prints the microseconds of its
/// own CPU time for one call of the second half.
/// </remarks>
internal sealed class CallsPart(CommonOptions common, Option<int?> rounds) : IClusterPart
{
    private const int Keys = 10_000, DeletedKeys = 200_000;

    private static readonly Call[] s_calls =
    [
        new("Python gets 100 keys, in all", "calls.py", "many", 200, WithServers: true, Goal: 2.2),
        new("Python scans 10,000 keys, in all", "calls.py", "scan", 5, WithServers: true, Goal: 2),
        new("64 concurrent gets in Node, in all", "calls.mjs", "get64", 200, WithServers: true, Goal: 1),
        new("one get in Python, the client", "calls.py", "get", 3_000, WithServers: false, Goal: 1.3),
        new("one get in Node, the client", "calls.mjs", "get", 5_000, WithServers: false, Goal: 2.5),
    ];

    public string Name => "calls";

    public IReadOnlyList<Option> Options => [rounds];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        (StoreCatalog stores, bool quick) = (common.Catalog(arguments), arguments.GetValue(common.Quick));
        var kvd = (KvdCluster)stores.Create("kvd", hasApi: true);
        (ServerCluster valkey, ServerCluster etcd) = (stores.Create("valkey"), stores.Create("etcd"));
        await using var clusters = new ClusterSet { kvd, valkey, etcd };
        await Task.WhenAll(clusters.Select(cluster => cluster.StartAsync(cancellation)));
        foreach (ServerCluster cluster in clusters)
            await FillAsync(cluster, Keys, static number => $"s/{number / 10:D3}/{number % 10}");

        var rows = new List<ReportRow>();
        foreach (Call call in s_calls)
            await CompareAsync(call.Name, valkey, call.Goal, cluster => TimeAsync(cluster, call, cancellation));

        var listing = new Call("Node lists ten keys, the servers", "calls.mjs", "list", 1_000, WithServers: true, 0.35);
        await CompareAsync(listing.Name, etcd, listing.Goal, async cluster => cluster == etcd
            ? await TimeRangesAsync((EtcdCluster)etcd, listing.Count, cancellation)
            : (await RunScriptAsync(kvd, listing, cancellation)).ServersUs);

        int deleted = quick ? DeletedKeys / 100 : DeletedKeys;
        await CompareAsync($"delete a prefix of {deleted:N0} keys, the servers", etcd, 0.5, DeleteAsync);
        return rows;

        Task FillAsync(ServerCluster cluster, int keys, Func<int, string> keyOf) => WorkloadClients.RunOnceAsync(
            cluster, new("fill", caller => caller.FillAsync(keys, keyOf, Suites.Value)), cancellation);

        async Task<double> DeleteAsync(ServerCluster cluster)
        {
            await FillAsync(cluster, deleted, static number => $"old/{number:D7}");
            await cluster.RestAsync(cancellation);
            (string program, string[] get) = cluster.CommandLineGet("");
            string[] verb = cluster == etcd ? ["del", "--command-timeout=60s"] : ["delete", "--yes"];
            double before = cluster.CpuSeconds;
            await CommandRun.RequireAsync([program, .. get[..2], .. verb, "--prefix", "old/"], cancellation);
            await cluster.RestAsync(cancellation);
            return 1e6 * (cluster.CpuSeconds - before);
        }

        async Task CompareAsync(string name, ServerCluster peer, double goal, Func<ServerCluster, Task<double>> measure)
        {
            Console.Error.WriteLine(name);
            (List<double> ours, List<double> theirs) = ([], []);
            while (ours.Count < (arguments.GetValue(rounds) ?? (quick ? 1 : 5)))
            {
                ours.Add(await measure(kvd));
                theirs.Add(await measure(peer));
            }

            (double us, double peerUs) = (Statistics.Median(ours), Statistics.Median(theirs));
            rows.Add(new ReportRow($"{name}, over {peer.Name}", us, peerUs, null, "us", Goal.AtMost(goal)));
        }
    }

    /// <summary>The ranges are linearizable, and go to a follower. So etcd must ask a peer, as kvd must.</summary>
    private static async Task<double> TimeRangesAsync(EtcdCluster etcd, int count, CancellationToken cancellation)
    {
        string? leader = await EtcdTarget.FindLeaderAsync(etcd.ClientUrls, pinned: null, cancellation);
        using GrpcChannel channel = EtcdTarget.OpenChannel(etcd.ClientUrls.First(url => url != leader), pinned: null);
        (var keys, double before) = (new KV.KVClient(channel), etcd.CpuSeconds);
        for (int done = 0; done < count; done++)
        {
            string folder = $"s/{Random.Shared.Next(Keys / 10):D3}";
            var range = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8($"{folder}/"),
                RangeEnd = ByteString.CopyFromUtf8($"{folder}0"),
            };
            Caller.Expect((await keys.RangeAsync(range, cancellationToken: cancellation)).Kvs.Count, 10);
        }

        return 1e6 * (etcd.CpuSeconds - before) / count;
    }

    private static async Task<double> TimeAsync(ServerCluster cluster, Call call, CancellationToken cancellation)
    {
        (double clientUs, double serversUs) = await RunScriptAsync(cluster, call, cancellation);
        return clientUs + (call.WithServers ? serversUs : 0);
    }

    private static async Task<(double ClientUs, double ServersUs)> RunScriptAsync(
        ServerCluster cluster, Call call, CancellationToken cancellation)
    {
        string url = cluster is RedisCluster valkey
            ? $"redis://{valkey.Primary}"
            : $"http://{((KvdCluster)cluster).ApiAddresses[0]}";
        string path = Path.Combine(AppContext.BaseDirectory, "Coordination/Scripts", call.Script);
        string program = call.Script.EndsWith(".py", StringComparison.Ordinal) ? "python3" : "node";
        double before = cluster.CpuSeconds;
        CommandRun run = await CommandRun.RunAsync(program, [path, url, call.Verb, $"{call.Count}"], cancellation);
        if (run.ExitCode != 0)
            throw new LoadFailedException($"{call.Script} ended with {run.ExitCode}: {run.Errors}");
        double serversUs = 1e6 * (cluster.CpuSeconds - before) / (2 * call.Count);
        return (double.Parse(run.Output, CultureInfo.InvariantCulture), serversUs);
    }

    private sealed record Call(string Name, string Script, string Verb, int Count, bool WithServers, double Goal);
}
