using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Peers.Redis;
using KvStore.Core.Ring;

namespace KvStore.Bench.Processes;

/// <summary>The stores that can be measured, by name. Each gets ports of its own from a common first one.</summary>
internal sealed class StoreCatalog(string dataParent, int firstPort, int partitions, string? kvdPath, bool isQuick)
{
    private const int PortsPerStore = 10;

    public static IReadOnlyList<string> Names => ["kvd", "etcd", "redis", "valkey", KvdCluster.EtcdName];

    /// <exception cref="FileNotFoundException">kvd is not built.</exception>
    public KvdBinary Kvd => KvdBinary.Find(kvdPath);

    /// <summary>
    /// A cluster with an empty data directory, not started. Throws <see cref="ArgumentException"/>
    /// for a name that is not in <see cref="Names"/> and <see cref="FileNotFoundException"/> if kvd is not built.
    /// </summary>
    /// <param name="hasApi">Whether kvd serves its HTTP API.</param>
    /// <param name="isSecured">Whether all connections use TLS.</param>
    public ServerCluster Create(string name, bool hasApi = false, bool isSecured = false) => name switch
    {
        "kvd" => new KvdCluster(Kvd, dataParent, firstPort, partitions)
        {
            HasApi = hasApi,
            IsSecured = isSecured,
            StartsBalanced = !isQuick,
        },
        "etcd" => new EtcdCluster(dataParent, firstPort + PortsPerStore, isSecured),
        "redis" => new RedisCluster(name, dataParent, firstPort + (2 * PortsPerStore), isSecured),
        "valkey" => new RedisCluster(name, dataParent, firstPort + (4 * PortsPerStore), isSecured),
        KvdCluster.EtcdName => new KvdCluster(Kvd, dataParent, firstPort + (5 * PortsPerStore), partitions, name: name)
        {
            StartsBalanced = !isQuick,
        },
        _ => throw new ArgumentException($"unknown store '{name}': {string.Join(", ", Names)}"),
    };

    /// <summary>kvd with its etcd listener, or etcd with its fastest transport. Both use TLS.</summary>
    public async Task<ServerCluster> CreateForFleetAsync(string name, CancellationToken cancellation)
    {
        if (name == "kvd")
            return CreateWithListener(slot: 0, isSecured: true);
        CommandRun help = await CommandRun.RunAsync("etcd", ["--help"], cancellation);
        return new EtcdCluster(dataParent, firstPort + PortsPerStore, isSecured: true)
        {
            HasHttpPort = (help.Output + help.Errors).Contains(EtcdCluster.HttpPortFlag, StringComparison.Ordinal),
        };
    }

    /// <summary>A kvd cluster that can run beside the first. It takes the ports of etcd.</summary>
    public KvdCluster CreateSecondKvd() =>
        new(Kvd, dataParent, firstPort + PortsPerStore, partitions) { StartsBalanced = !isQuick };

    public KvdCluster CreateSecuredKvd(int nodes) =>
        new(Kvd, dataParent, firstPort, partitions, nodes) { IsSecured = true, StartsBalanced = !isQuick };

    /// <summary>A cluster of another build of kvd, which can run beside all stores.</summary>
    public KvdCluster CreateBaseline(KvdBinary binary, bool isSecured) =>
        new(binary, dataParent, firstPort + (3 * PortsPerStore), partitions, name: KvdCluster.BaselineName)
        {
            IsSecured = isSecured,
            StartsBalanced = !isQuick,
        };

    /// <summary>A kvd cluster with etcd listeners.</summary>
    /// <param name="slot">Which tens of the ports it takes, from 0 to 5. etcd has 1, and Redis has 2.</param>
    /// <param name="baseline">Another build of kvd.</param>
    public KvdCluster CreateWithListener(int slot, KvdBinary? baseline = null, bool isSecured = false) =>
        new(baseline ?? Kvd, dataParent, firstPort + (slot * PortsPerStore), partitions, name: baseline is null ? "kvd" : KvdCluster.BaselineName)
        {
            HasEtcdListener = true,
            IsSecured = isSecured,
            StartsBalanced = !isQuick,
        };

    /// <summary>kvd clusters that run at once, each with the default number of partitions for its size. They take the ports of all stores.</summary>
    public IEnumerable<KvdCluster> CreateKvdOfSizes(IReadOnlyList<(int Nodes, int Clusters)> sizes) => sizes.Select((size, i) =>
    {
        int port = firstPort + (2 * sizes.Take(i).Sum(static other => other.Nodes));
        return new KvdCluster(Kvd, dataParent, port, Topology.PartitionsFor(size.Nodes / size.Clusters), size.Nodes)
        {
            Clusters = size.Clusters,
            StartsBalanced = !isQuick,
        };
    });
}
