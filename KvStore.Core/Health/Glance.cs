using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>A sample of the cluster's health at one moment, for graphs.</summary>
/// <param name="LagMs">The largest replication lag.</param>
/// <param name="Traffic">The sum over all nodes that answered.</param>
internal sealed record Glance(HealthLevel Level, uint LagMs, Traffic Traffic)
{
    public static Glance At(ClusterHealth cluster) => new(
        cluster.Level, cluster.Members.Max(member => member.LagMs),
        cluster.Members.Select(member => member.Status?.Traffic ?? Traffic.None).Aggregate(Traffic.None, (all, one) => all + one));
}
