using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Coordination;

/// <summary>Several clients of one cluster. Numbered watchers or contenders are spread over them in turn.</summary>
internal sealed class ClientGroup : IAsyncDisposable
{
    /// <summary>How many clients connect, or watches begin, at a time.</summary>
    private const int AtOnce = 64;

    private readonly ICoordinationClient[] _clients;

    private ClientGroup(ICoordinationClient[] clients) => _clients = clients;

    public ICoordinationClient this[int number] => _clients[number % _clients.Length];

    public static async Task<ClientGroup> ConnectAsync(ServerCluster cluster, int count, CancellationToken cancellation)
    {
        var clients = new ICoordinationClient[count];
        await ForEachAsync(count, async number => clients[number] = cluster switch
        {
            KvdCluster kvd => new KvdCoordinationClient(await kvd.ConnectAsync(cancellation)),
            EtcdCluster etcd => new EtcdCoordinationClient(etcd.LeaderUrl),
            _ => throw new ArgumentException($"{cluster.Name} has no watches and locks"),
        }, cancellation);
        return new ClientGroup(clients);
    }

    /// <summary>Runs an action for each number below <paramref name="count"/>, several at a time.</summary>
    public static Task ForEachAsync(int count, Func<int, Task> action, CancellationToken cancellation) =>
        LoadGenerator.FillAsync(count, AtOnce, (_, number) => new ValueTask(action(number)), cancellation);

    /// <summary>Returns when so many watches of one prefix are established.</summary>
    public Task WatchAsync(int watchers, ReadOnlyMemory<byte> prefix, Action onEvent, CancellationToken cancellation) =>
        ForEachAsync(watchers, number => this[number].WatchAsync(prefix, isPrefix: true, onEvent), cancellation);

    public async ValueTask DisposeAsync() => await ForEachAsync(_clients.Length, number => _clients[number].DisposeAsync().AsTask(), CancellationToken.None);
}
