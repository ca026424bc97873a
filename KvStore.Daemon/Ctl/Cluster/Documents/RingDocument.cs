using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The placement of replicas and primaries, as one node sees it.</summary>
internal static class RingDocument
{
    public const string Schema = "kvd.ring/1";

    private static readonly Fields<RingShare> s_share = new Fields<RingShare>()
        .Add("id", Shape.Wide, share => share.Member.Node, "node ID, never reused")
        .Add("name", Shape.Text, share => share.Member.Name, "node name")
        .Include(LayoutFields.OfMember, share => share.Member)
        .Add("weight", Shape.Integer, share => share.Member.Weight, "its share of the key space relative to the others")
        .Add("owns", Shape.Fraction(digits: 4), share => share.Owns, "the share of all replicas that belong on it, 0 to 1")
        .Add("replicas", Shape.Integer, share => share.Replicas, "partitions that belong on it, also if not copied yet")
        .Add("preferred", Shape.Integer, share => share.Preferred, "partitions it leads in a healthy cluster")
        .Add("primaries", Shape.Integer, share => share.Primaries, "partitions it leads now");

    private static readonly Fields<Placement> s_partition = new Fields<Placement>()
        .Add("partition", Shape.Integer, place => place.Partition, "partition number")
        .Add("held_by", Shape.Texts, place => place.Replicas,
            "the nodes where its replicas belong, in preference order; during a move, they may lack the data. "
            + "Before you stop a node, ask `node safe-to-stop`")
        .Add("moving", Shape.Flag.OrNull(), place => place.IsMoving,
            "whether its replicas are still moving to held_by; null: its primary has not reported")
        .Add("primary", Shape.Text.OrNull(), place => place.Primary, "the node that leads it");

    private static readonly Fields<ClusterHealth> s_fields = new Fields<ClusterHealth>()
        .Add("cluster_id", Shape.Id, cluster => cluster.Topology.ClusterId, "the cluster ID")
        .Add("topology_version", Shape.Wide, cluster => cluster.Topology.Version, "version of the topology")
        .Add("partitions", Shape.Integer, cluster => cluster.Topology.PartitionCount, "total number of partitions")
        .Include(LayoutFields.OfCluster, cluster => cluster.Topology)
        .Add("nodes", s_share.List, cluster => RingShare.Of(cluster.Topology), "the members")
        .Add("ring", s_partition.List, cluster => Placements(cluster), "every partition");

    public static DocumentWriter Json(ClusterHealth cluster) => s_fields.Json(Schema, cluster);

    public static string Text(ClusterHealth cluster)
    {
        var topology = cluster.Topology;
        var text = new StringBuilder();
        text.Append(
            $"{topology.PartitionCount} partitions with {Limits.Replicas} replicas each on {topology.Members.Count} nodes, "
            + $"topology version {topology.Version}.\n");
        var without = topology.Leaders.Count(leader => leader == 0);
        if (without > 0) text.Append($"{without} partitions have no known primary.\n");
        var partitions = Placements(cluster).ToLookup(place => place.IsMoving);
        if (partitions[true].Any()) text.Append($"Partitions that are still moving: {partitions[true].Count()}.\n");
        if (partitions[null].Any()) text.Append($"Partitions whose primary has not reported: {partitions[null].Count()}.\n");
        if (partitions[false].Count() < topology.PartitionCount)
            text.Append("The table shows where replicas belong. Before you stop a node, ask 'kvctl node safe-to-stop'.\n");
        var table = new TextTable("NODE", "ZONE", "WEIGHT", "OWNS", "REPLICAS", "PREFERRED", "PRIMARIES")
            .Right("WEIGHT", "OWNS", "REPLICAS", "PREFERRED", "PRIMARIES");
        foreach (var share in RingShare.Of(topology).OrderBy(share => share.Member.Name, NameOrder.Instance))
            table.Add(
                share.Member.Name, share.Member.Zone, $"{share.Member.Weight}", HumanText.Percent(share.Owns), $"{share.Replicas}",
                $"{share.Preferred}", $"{share.Primaries}");
        return $"{text}{table}";
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The placement of replicas and primaries, as the queried node sees it.");

    private static IEnumerable<Placement> Placements(ClusterHealth cluster)
    {
        var topology = cluster.Topology;
        var names = new NodeNames(topology);
        return Enumerable.Range(0, topology.PartitionCount).Select(partition => new Placement(
            partition, names.All(topology.ReplicasOf(partition).ToArray()), names[topology.Leaders[partition]],
            cluster.Moves.ContainsKey(partition) ? true : cluster.KnowsVotersOf(partition) ? false : null));
    }

    private sealed record Placement(int Partition, IEnumerable<string> Replicas, string? Primary, bool? IsMoving);
}
