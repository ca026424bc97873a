using System.Runtime.CompilerServices;
using System.Threading.Channels;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Peers.Redis;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>Lends the clients of a target to open loops. A request that must wait for one counts that time.</summary>
internal sealed class ClientPool(ServerCluster cluster) : IAsyncDisposable
{
    private const int Clients = 1024;

    private readonly Channel<int> _free = Channel.CreateUnbounded<int>();

    /// <summary>Redis's WAIT blocks a connection, so each client needs its own.</summary>
    private readonly ILoadTarget _target =
        cluster.CreateTarget(cluster is RedisCluster ? ConnectionDesign.PerClient : ConnectionDesign.Multiplexed);

    public bool Supports(LoadOperation operation) => _target.Supports(operation);

    public async Task ConnectAsync(CancellationToken cancellation)
    {
        await _target.ConnectAsync(Clients, cancellation);
        for (int client = 0; client < Clients; client++)
            await _free.Writer.WriteAsync(client, cancellation);
    }

    /// <summary>Writes each record once. The peers need all clients to be fast. Nothing else may be in flight.</summary>
    public Task FillAsync(Records records, CancellationToken cancellation) => LoadGenerator.FillAsync(
        records.Count,
        cluster is KvdCluster ? 128 : Clients,
        (client, key) => _target.RunOnceAsync(client, LoadOperation.StrongPut, records.Key(key), records.AnyValue()),
        cancellation);

    public OpenLoop Loop(LoadOperation operation, double perSecond, Records? records = null) =>
        new(perSecond, () => SendAsync(operation, records ?? Records.Small));

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Answer> SendAsync(LoadOperation operation, Records records)
    {
        int client = await _free.Reader.ReadAsync();
        try
        {
            await _target.RunOnceAsync(client, operation, records.AnyKey(), records.AnyValue());
            return Answer.Succeeded;
        }
        catch (LoadFailedException)
        {
            return Answer.Failed;
        }
        finally
        {
            _free.Writer.TryWrite(client);
        }
    }

    public ValueTask DisposeAsync() => _target.DisposeAsync();
}
