using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>Decides whether a node keeps the data of a replica that is in no group. The function is pure.</summary>
internal static class OrphanRule
{
    /// <param name="topology">If it is from before the node's absence, it still places the partition here.</param>
    /// <param name="group">A committed configuration without the replica.</param>
    /// <param name="isAlive">Whether a voter is up. Others do not count, because their disks may be lost.</param>
    /// <param name="hasSpace">Whether the disk can take a new share beside all stale replicas.</param>
    public static bool Keeps(
        Topology topology, ClusterMember self, PartitionId partition, RaftConfiguration group,
        Func<NodeId, bool> isAlive, bool hasSpace)
    {
        var live = group.Voters.Select(voter => voter.Node).Where(node => node != self.Id && isAlive(node)).ToList();
        NodeId[] wanted = [.. topology.ReplicasOf(partition)];
        if (live.Count < 2 || (live.Count < Topology.ReplicasPerPartition && wanted.Contains(self.Id))) return true;
        if (hasSpace && !self.IsLeaving && (wanted.Contains(self.Id) || AwaitsShare(topology, self))) return true;
        if (live.Exists(node => topology.Find(node)?.Zone == self.Zone)) return false;

        var zones = wanted.Select(node => topology.Find(node)?.Zone).ToHashSet();
        if (zones.Contains(self.Zone)) return true;

        // The topology places no replica in this zone. That may change, unless three other zones have one, or no node
        // returns to this zone.
        var lacksZones = ZoneRules.Count(topology.Members) && zones.Count < Topology.ReplicasPerPartition;
        if (!self.IsLeaving) return self.Absence.IsAbsent || lacksZones;
        return lacksZones
            && topology.Members.Any(other => other is { Absence.IsAbsent: true, IsLeaving: false } && other.Zone == self.Zone);
    }

    private static bool AwaitsShare(Topology topology, ClusterMember self) => self.Absence.IsAbsent
        || topology.Operations.Any(op => op is { IsOpen: true, IsReturn: true } && op.Node == self.Id.Value);
}
