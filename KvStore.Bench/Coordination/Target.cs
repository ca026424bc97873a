using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Coordination;

/// <summary>etcd, or one of kvd's three listeners.</summary>
internal sealed record Target(string Name, ServerCluster Cluster)
{
    public const string Etcd = "etcd";
    public const string Native = "native";
    public const string Http = "HTTP";
    public const string Listener = "etcd listener";

    /// <summary>The values of `--listeners`, with which the names begin.</summary>
    public static string[] Listeners => ["native", "http", "etcd"];

    /// <summary>The first speaks etcd's API.</summary>
    public static Target[] AllOf(ServerCluster cluster) => cluster is KvdCluster
        ? [new(Listener, cluster), new(Http, cluster), new(Native, cluster)]
        : [new(Etcd, cluster)];

    /// <summary>etcd itself is always selected.</summary>
    public bool IsAmong(string[] listeners) =>
        Name == Etcd || listeners.Any(listener => Name.StartsWith(listener, StringComparison.OrdinalIgnoreCase));

    /// <summary>Clients take the servers in turn. A native one connects to all.</summary>
    public async Task<ICoordinationClient> ConnectAsync(int number, CancellationToken cancellation)
    {
        ICoordinationClient client = await CreateAsync(number, cancellation);
        await client.OpenAsync();
        return client;
    }

    private async Task<ICoordinationClient> CreateAsync(int number, CancellationToken cancellation) => Name switch
    {
        Native => new KvdCoordinationClient(await ((KvdCluster)Cluster).ConnectAsync(cancellation)),
        Http => new HttpCoordinationClient((KvdCluster)Cluster, number % Cluster.Size),
        _ => await EtcdCoordinationClient.ConnectAsync(Cluster, number % Cluster.Size, cancellation),
    };
}
