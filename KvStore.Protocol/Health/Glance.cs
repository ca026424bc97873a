using System.ComponentModel;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Health;

/// <summary>How a cluster was at one moment, in the few numbers that graphs need.</summary>
/// <param name="LagMs">Of the replica that was behind for the longest time.</param>
/// <param name="Traffic">Of all nodes that could be asked.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record Glance(HealthLevel Level, uint LagMs, Traffic Traffic)
{
    public static Glance At(ClusterHealth cluster) => new(
        cluster.Level, cluster.Members.Max(member => member.LagMs),
        cluster.Members.Select(member => member.Status?.Traffic ?? Traffic.None).Aggregate(Traffic.None, (all, one) => all + one));
}
