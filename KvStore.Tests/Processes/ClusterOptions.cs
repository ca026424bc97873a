using KvStore.Bench.Processes;

namespace KvStore.Tests.Processes;

/// <summary>How a <see cref="KvdCluster"/> is set up.</summary>
internal sealed record ClusterOptions
{
    public static ClusterOptions Default { get; } = new();

    public static ClusterOptions Failover { get; } = new() { HasFailover = true };

    public static ClusterOptions Secured { get; } = new() { IsSecured = true };

    public static ClusterOptions Static { get; } = new() { IsStatic = true };

    public static ClusterOptions Api { get; } = new() { HasApi = true };

    public static ClusterOptions Etcd { get; } = Api with { HasEtcd = true };

    /// <summary>A secured cluster with all listeners, and otherwise the product's defaults. The test starts it.</summary>
    public static ClusterOptions Production { get; } =
        Etcd with { IsStatic = true, HasFailover = true, HasRealSizes = true, Partitions = 64 };

    public int Nodes { get; init; } = 3;

    public int Partitions { get; init; } = 16;

    /// <summary>Settings as KVD_SECTION__NAME.</summary>
    public IReadOnlyDictionary<string, string> Variables { get; init; } = new Dictionary<string, string>();

    /// <summary>
    /// Whether the nodes have the product's election timeout. Set it if the test stops a node. Otherwise the timeout is
    /// ten seconds, so that a busy machine causes no election.
    /// </summary>
    public bool HasFailover { get; init; }

    /// <summary>The kvd that the nodes run at first.</summary>
    public string Program { get; init; } = KvdBinary.Path;

    /// <summary>See <see cref="KvdProcess.HasRealSizes"/>.</summary>
    public bool HasRealSizes { get; init; }

    /// <summary>Null if the nodes run on loopback.</summary>
    public IServerHosts? Hosts { get; init; }

    public bool IsSecured { get; init; }

    /// <summary>
    /// Whether the nodes bootstrap from the section [cluster], which lists the first three. The test starts them.
    /// </summary>
    public bool IsStatic { get; init; }

    public bool HasApi { get; init; }

    public bool HasEtcd { get; init; }
}
