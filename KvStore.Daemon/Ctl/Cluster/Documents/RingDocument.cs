using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Reporting.Legacy;
using KvStore.Protocol.Messages;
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
        .Add("owns", Shape.Fraction(digits: 4), share => share.Owns, "the share of all replicas that it holds, 0 to 1")
        .Add("replicas", Shape.Integer, share => share.Replicas, "partitions it holds")
        .Add("preferred", Shape.Integer, share => share.Preferred, "partitions it leads in a healthy cluster")
        .Add("primaries", Shape.Integer, share => share.Primaries, "partitions it leads now");

    private static readonly Fields<Placement> s_partition = new Fields<Placement>()
        .Add("partition", Shape.Integer, place => place.Partition, "partition number")
        .Add("held_by", Shape.Texts, place => place.Replicas, "the nodes that hold it, in preference order")
        .Add("primary", Shape.Text.OrNull(), place => place.Primary, "the node that leads it; null: not known")
        .Include(OldFields.RingReplicas, place => place.Replicas);

    private static readonly Fields<TopologyReply> s_fields = new Fields<TopologyReply>()
        .Add("cluster_id", Shape.Id, topology => topology.ClusterId, "the cluster ID")
        .Add("topology_version", Shape.Wide, topology => topology.Version, "version of the topology")
        .Add("partitions", Shape.Integer, topology => topology.PartitionCount, "total number of partitions")
        .Include(LayoutFields.OfCluster, topology => topology)
        .Add("nodes", s_share.List, topology => RingShare.Of(topology), "the members")
        .Add("ring", s_partition.List, topology => Placements(topology), "every partition");

    public static DocumentWriter Json(TopologyReply topology) => s_fields.Json(Schema, topology);

    public static string Text(TopologyReply topology)
    {
        var text = new StringBuilder();
        text.Append(
            $"{topology.PartitionCount} partitions with {Limits.Replicas} replicas each on {topology.Members.Count} nodes, "
            + $"topology version {topology.Version}.\n");
        var without = topology.Leaders.Count(leader => leader == 0);
        if (without > 0) text.Append($"{without} partitions have no known primary.\n");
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

    private static IEnumerable<Placement> Placements(TopologyReply topology)
    {
        var names = new NodeNames(topology);
        return Enumerable.Range(0, topology.PartitionCount).Select(partition => new Placement(
            partition, names.All(topology.ReplicasOf(partition).ToArray()), names[topology.Leaders[partition]]));
    }

    private sealed record Placement(int Partition, IEnumerable<string> Replicas, string? Primary);
}
