namespace KvStore.Core.Health;

/// <summary>The overall health of a cluster. The numbers are those of the metric `kvd_cluster_health`.</summary>
internal enum HealthLevel
{
    /// <summary>
    /// Any one node may be lost now. No partition would then lose an acknowledged strong write, or a fast one that is older than a second. Strong
    /// writes would only pause for a failover.
    /// </summary>
    Healthy = 0,

    /// <summary>All partitions work, but a node is overloaded or not healthy, a zone lacks replicas, or one more failure may do harm.</summary>
    Degraded = 1,

    /// <summary>Some requests are refused.</summary>
    Critical = 2,
}
