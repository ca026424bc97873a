using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Health;

/// <summary>A zone that lacks replicas, so that partitions lie in fewer zones than the members allow.</summary>
/// <param name="Partitions">How many partitions lack a voter there.</param>
internal sealed record ZoneGap(string Zone, int Partitions)
{
    /// <summary>
    /// Returns the zones that have lost replicas. It leaves out a zone that is being added, and placements of older
    /// releases, which <see cref="Spread"/> reports.
    /// </summary>
    public static IReadOnlyList<ZoneGap> Of(ClusterHealth cluster)
    {
        var topology = cluster.Topology;
        var zones = topology.Members.Where(member => member.State != MemberState.Leaving)
            .ToLookup(member => member.Zone, member => member.Node);
        if (zones.Count < 2 || zones.Contains("")) return [];

        var zoneOf = topology.Members.ToDictionary(member => member.Node, member => member.Zone);
        var exposed = (
            from partition in Enumerable.Range(0, topology.PartitionCount)
            let held = cluster.VotersOf(partition)[0].Where(zoneOf.ContainsKey).Select(node => zoneOf[node]).ToHashSet()
            where held.Count < Math.Min(zones.Count, Limits.Replicas)
            select (Held: held, Wanted: topology.ReplicasOf(partition).ToArray())).ToList();
        if (exposed.Count == 0) return [];
        return
        [
            .. from zone in zones
               where !zone.All(node => IsNewIn(zone.Key, node, topology))
               let getsNothing = !topology.Replicas.Any(zone.Contains)
               let lacking = exposed.Count(partition =>
                   !partition.Held.Contains(zone.Key) && (getsNothing || partition.Wanted.Any(zone.Contains)))
               where lacking > 0
               select new ZoneGap(zone.Key, lacking),
        ];
    }

    public string Clause(int partitionCount) =>
        $"zone {Zone} has no current replica of {Partitions} of {partitionCount} partitions";

    /// <summary>Whether an open operation brings a node into a zone, other than in the place of a lost one.</summary>
    private static bool IsNewIn(string zone, ushort node, TopologyReply topology) =>
        topology.Operations.Where(operation => operation.IsOpen).Any(operation => operation switch
        {
            { Kind: OperationKind.Join } => operation.Node == node,
            { Kind: OperationKind.Replace } => operation.Successor == node
                && topology.Members.Any(old => old.Node == operation.Node && old.Zone != zone),
            _ => operation.Before?.Members.Any(old => old.Zone.Length == 0 || (old.Node == node && old.Zone != zone))
                ?? false,
        });
}
