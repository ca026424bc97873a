using System.Text;
using KvStore.Bench.Coordination;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Http;

/// <summary>kvd's HTTP API and etcd's JSON gateway under wrk. The stores take turns on the machine, each time with a new cluster.</summary>
internal sealed class HttpRun(StoreCatalog stores, KeySpace keys, TextWriter progress)
{
    private const int Connections = 64;
    private const int WarmUpSeconds = 1;
    private const double MinTimesFaster = 3;

    private static readonly (LoadOperation Operation, string Name)[] Loads =
        [(LoadOperation.StrongPut, "strong put"), (LoadOperation.QuorumGet, "linearizable get")];

    /// <summary>For each load, the rounds of each store.</summary>
    private readonly Dictionary<string, List<LoadResult>>[] _series = [.. Loads.Select(static _ => new Dictionary<string, List<LoadResult>>())];

    private delegate HttpCall Dialect(LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value);

    public required int Rounds { get; init; }

    /// <summary>The length of each measurement.</summary>
    public required int Seconds { get; init; }

    public async Task<IReadOnlyList<ReportRow>> RunAsync(IReadOnlyList<string> names, CancellationToken cancellation)
    {
        foreach (string name in Enumerable.Repeat(names, Rounds).SelectMany(static round => round))
        {
            await using ServerCluster cluster = stores.Create(name, hasApi: true);
            await cluster.StartAsync(cancellation);
            await (cluster switch
            {
                KvdCluster kvd => MeasureAsync(kvd, kvd.ApiAddresses, HttpCall.OfKvd, cancellation),
                EtcdCluster etcd => MeasureAsync(etcd, etcd.ClientAddresses, HttpCall.OfEtcd, cancellation),
                _ => throw new ArgumentException($"{name} has no HTTP API"),
            });
        }
        return [.. Loads.Zip(_series).SelectMany(static load => Rows(load.First.Name, load.Second))];
    }

    private static ReportRow[] Rows(string name, Dictionary<string, List<LoadResult>> byStore)
    {
        return
        [
            Row("requests", static round => round.OperationsPerSecond, "1/s", Goal.AtLeast(MinTimesFaster)),
            Row("median", static round => round.P50Us / 1000, "ms", null),
            Row("p99", static round => round.P99Us / 1000, "ms", null),
            Row("servers' CPU", static round => round.ServerUsPerOperation, "us", null),
        ];

        ReportRow Row(string what, Func<LoadResult, double> figure, string unit, Goal? goal) =>
            ComparedRow.Of($"{name}: {what}", byStore, rounds => Statistics.Median(rounds.Select(figure)), unit, goal);
    }

    private async Task MeasureAsync(ServerCluster cluster, IReadOnlyList<string> addresses, Dialect dialect, CancellationToken cancellation)
    {
        await FillAsync(cluster, addresses, dialect, cancellation);
        string calls = Path.Combine(Path.GetDirectoryName(cluster.Processes.First().LogPath)!, "calls");
        var wrk = new Wrk(addresses, Connections, calls);
        foreach (((LoadOperation operation, string name), Dictionary<string, List<LoadResult>> byStore) in Loads.Zip(_series))
        {
            Wrk.WriteCalls(calls, Enumerable.Range(0, keys.Count).Select(number => dialect(operation, keys[number], keys.Value)));
            await wrk.MeasureAsync(WarmUpSeconds, () => cluster.CpuSeconds, cancellation);
            LoadResult result = await wrk.MeasureAsync(Seconds, () => cluster.CpuSeconds, cancellation);
            byStore.TryAdd(cluster.Name, []);
            byStore[cluster.Name].Add(result);
            progress.WriteLine(FormattableString.Invariant($"{cluster.Name}, {name}: {result.OperationsPerSecond:N0} a second"));
        }
    }

    /// <summary>
    /// Writes every key with the request that wrk will send, and reads one back from each server. wrk alone would not notice a request that does nothing: it
    /// takes a redirect for a success, and etcd answers 200 for an absent key.
    /// </summary>
    private async Task FillAsync(ServerCluster cluster, IReadOnlyList<string> addresses, Dialect dialect, CancellationToken cancellation)
    {
        using var client = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false });
        await ClientGroup.ForEachAsync(
            keys.Count, number => dialect(LoadOperation.StrongPut, keys[number], keys.Value).SendAsync(client, addresses[number % addresses.Count]),
            cancellation);
        foreach (string address in addresses)
        {
            string body = await dialect(LoadOperation.QuorumGet, keys[0], default).SendAsync(client, address);
            if (body != Encoding.ASCII.GetString(keys.Value.Span) && !body.Contains(Convert.ToBase64String(keys.Value.Span), StringComparison.Ordinal))
                throw new LoadFailedException($"{cluster.Name} at {address} does not return what was written: {body}");
        }
    }
}
