using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>Says in which zones the copies of a committed entry may lie.</summary>
internal static class QuorumZones
{
    /// <summary>
    /// Whether two followers share a zone that is not the leader's. The leader then waits for its own sync, so that
    /// each strong write is in both zones.
    /// </summary>
    public static bool MayLieInOneOtherZone(Topology topology, NodeId leader, RaftConfiguration group)
    {
        return HasPair(group.Voters.AsSpan()) || HasPair(group.VotersOutgoing.AsSpan());

        bool HasPair(ReadOnlySpan<Member> voters)
        {
            for (var i = 0; i < voters.Length; i++)
            {
                var zone = ZoneOf(voters[i].Node);
                if (zone == ZoneOf(leader)) continue;
                foreach (var other in voters[..i])
                    if (ZoneOf(other.Node) == zone) return true;
            }

            return false;
        }

        string? ZoneOf(NodeId node) => topology.Find(node)?.Zone;
    }
}
