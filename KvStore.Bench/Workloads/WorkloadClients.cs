using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Peers.Redis;
using KvStore.Bench.Processes;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Workloads;

/// <summary>The clients of one workload on one cluster. They connect at their first run.</summary>
internal sealed class WorkloadClients(ServerCluster cluster, Workload workload, CancellationToken cancellation) : IAsyncDisposable
{
    /// <summary>The time in which the requests of a background load reach the servers.</summary>
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(50);

    private readonly List<Caller> _callers = [];
    private readonly WorkloadClients? _background = workload.Background is { } load ? new(cluster, load, cancellation) : null;

    public ServerCluster Cluster => cluster;

    public Workload Workload => workload;

    /// <summary>Runs one operation, which usually writes the data for other workloads.</summary>
    public static async Task RunOnceAsync(ServerCluster cluster, Workload workload, CancellationToken cancellation)
    {
        await using var clients = new WorkloadClients(cluster, workload with { Clients = 1 }, cancellation);
        await clients.ConnectAsync();
        await workload.Operation(clients._callers[0]);
    }

    /// <summary>Runs a closed loop, which any failure ends. Returns the workload's figure in microseconds.</summary>
    public async Task<double> MeasureAsync(TimeSpan duration)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task background = _background?.RunAsync(new LoadSchedule(_background.Workload.Clients), static _ => null, end.Token) ?? Task.CompletedTask;
        if (_background is not null)
            await Task.Delay(HeadStart, cancellation);
        try
        {
            (LoadGenerator load, double cpuUs) = await RunAsync(new LoadSchedule(workload.Clients) { Duration = duration }, static _ => null, cancellation);
            return workload.IsLatency ? load.Latencies.QuantileNs(0.5) / 1e3 : cpuUs;
        }
        finally
        {
            await end.CancelAsync();
            await background;
        }
    }

    /// <summary>Returns the generator, and the servers' CPU time for each operation. Both include the operations that were in flight at the end.</summary>
    public async Task<(LoadGenerator Load, double CpuUs)> RunAsync(LoadSchedule schedule, Func<Exception, string?> errorOf, CancellationToken end)
    {
        await ConnectAsync();
        var load = new LoadGenerator(schedule, (int client, ref LoadRandom _) => new ValueTask(workload.Operation(_callers[client])), errorOf);
        double before = cluster.CpuSeconds;
        await load.RunAsync(end);
        cancellation.ThrowIfCancellationRequested();
        return (load, 1e6 * (cluster.CpuSeconds - before) / load.Latencies.Count);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IStoreClient store in _callers.Select(static caller => caller.Store).Distinct())
            await store.DisposeAsync();
        if (_background is not null)
            await _background.DisposeAsync();
    }

    private async Task ConnectAsync()
    {
        while (_callers.Count < workload.Clients)
            _callers.Add(new Caller(workload.IsPipelined && _callers is [var first, ..] ? first.Store : await OpenAsync(), _callers.Count, cancellation));
    }

    private async Task<IStoreClient> OpenAsync() => cluster switch
    {
        KvdCluster kvd when workload.UsesListener => OpenEtcd(await EtcdTarget.FindLeaderAsync(kvd.EtcdUrls, pinned: null, cancellation)),
        KvdCluster kvd => new KvdStoreClient(await KvClient.ConnectAsync(workload.Options with { Endpoints = kvd.Endpoints }, cancellation)),
        EtcdCluster etcd => OpenEtcd(await EtcdTarget.FindLeaderAsync(etcd.ClientUrls, pinned: null, cancellation)),
        _ => await RedisStoreClient.ConnectAsync(((RedisCluster)cluster).Primary),
    };

    private static EtcdStoreClient OpenEtcd(string? leader) =>
        new(EtcdTarget.OpenChannel(leader ?? throw new LoadFailedException("the members know no leader"), pinned: null));
}
