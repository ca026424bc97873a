using KvStore.Core.Health;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Ring;

namespace KvStore.Tests.Health;

/// <summary>What the members of a <see cref="SettledCluster"/> would report.</summary>
internal static class Reported
{
    /// <summary>The first live node of each partition leads it, if a majority is up.</summary>
    public static TopologyReply TopologyOf(SettledCluster cluster)
    {
        var (topology, view) = (cluster.Topology, cluster.View);
        NodeId LeaderOf(PartitionId partition) =>
            Array.FindAll(topology.ReplicasOf(partition).ToArray(), view.IsUp) is [var first, _, ..] ? first : default;
        return DescribeTopology.Of(topology, LeaderOf, node => view.IsUp(node) ? Liveness.Up : Liveness.Down);
    }

    /// <param name="change">Gets the status of each node that is up.</param>
    public static ClusterHealth HealthOf(SettledCluster cluster, Func<StatusReply, StatusReply>? change = null)
    {
        var topology = TopologyOf(cluster);
        RebuildNote[] notes =
        [
            .. topology.Members.Select(member => new RebuildNote(member.Node, cluster.NoteOn(member.Name)))
                .Where(note => note.Text is not null),
        ];
        return new ClusterHealth(topology, [.. topology.Members.Select(AnswerOf)]);

        MemberAnswer AnswerOf(TopologyMember member)
        {
            if (member.Liveness == Liveness.Down) return Samples.Silent(topology, member.Node);
            var status = Samples.Answering(topology, member.Node).Status!;
            status = status with { RebuildNotes = member.Node == topology.Leaders[0] ? notes : [] };
            return new MemberAnswer(member, change?.Invoke(status) ?? status);
        }
    }

    /// <summary>Makes the plan of a change, with the topology that a node adds to it.</summary>
    public static ChangeReply PlanOf(SettledCluster cluster, ChangeRequest request)
    {
        var view = cluster.View;
        var result = Change.Apply(cluster.Topology, request, view);
        return result.Reply(cluster.Topology, view, moveRate: 1 << 20) with
        {
            Topology = DescribeTopology.Of(
                result.Topology, _ => default, node => view.IsUp(node) ? Liveness.Up : Liveness.Down),
        };
    }

    /// <param name="zones">See <see cref="SettledCluster.Of"/>.</param>
    /// <param name="down">Names, separated by spaces.</param>
    public static SettledCluster Cluster(string zones, string down = "", string preferred = "")
    {
        var cluster = SettledCluster.Of(zones);
        if (preferred.Length > 0) cluster.Apply(new ChangeRequest.Rearrange { PreferredZones = preferred.Split(' ') });
        cluster.Stop(down.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        return cluster;
    }

    /// <summary>Like <see cref="Cluster"/>, after the rebuild of the nodes that are down.</summary>
    public static SettledCluster Rebuilt(string zones, string down)
    {
        var cluster = Cluster(zones, down);
        cluster.Apply(new ChangeRequest.Rebuild([]));
        return cluster;
    }
}
