using System.Globalization;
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

    public static DocumentWriter Json(TopologyReply topology)
    {
        var names = new NodeNames(topology);
        return new DocumentWriter(Schema, ok: true)
            .Text("cluster_id", ClusterIdText.Write(topology.ClusterId))
            .Wide("topology_version", topology.Version)
            .Number("partitions", topology.PartitionCount)
            .Preferences(topology)
            .List("nodes", RingShare.Of(topology), (item, share) => item
                .Wide("id", share.Member.Node)
                .Text("name", share.Member.Name)
                .Optional("zone", share.Member.Zone)
                .TeamAndAbsence(share.Member)
                .Number("weight", share.Member.Weight)
                .Fraction("owns", share.Owns, digits: 4)
                .Number("replicas", share.Replicas)
                .Number("preferred", share.Preferred)
                .Number("primaries", share.Primaries))
            .List("ring", Enumerable.Range(0, topology.PartitionCount), (item, partition) => item
                .Number("partition", partition)
                .Texts("held_by", names.All(topology.ReplicasOf(partition).ToArray()))
                .Text("primary", names[topology.Leaders[partition]])
                .OldRingReplicas(names.All(topology.ReplicasOf(partition).ToArray())));
    }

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
                share.Member.Name, share.Member.Zone, Number(share.Member.Weight), HumanText.Percent(share.Owns), Number(share.Replicas),
                Number(share.Preferred), Number(share.Primaries));
        table.AppendTo(text);
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The placement of replicas and primaries, as the queried node sees it.",
        [
            new("cluster_id", Shape.Pattern(ClusterIdText.Pattern), "the cluster ID"),
            new("topology_version", Shape.Wide, "version of the topology"),
            new("partitions", Shape.Integer, "total number of partitions"),
            LayoutFields.PreferredZones,
            new("nodes", Shape.List(Shape.Object([
                new Field("id", Shape.Wide, "node ID, never reused"),
                new Field("name", Shape.Text, "node name"),
                RecordFields.Zone,
                .. LayoutFields.OfMember,
                new Field("weight", Shape.Integer, "its share of the key space relative to the others"),
                new Field("owns", Shape.Number, "the share of all replicas that it holds, 0 to 1"),
                new Field("replicas", Shape.Integer, "partitions it holds"),
                new Field("preferred", Shape.Integer, "partitions it leads in a healthy cluster"),
                new Field("primaries", Shape.Integer, "partitions it leads now")])), "the members"),
            new("ring", Shape.List(Shape.Object(
                new Field("partition", Shape.Integer, "partition number"),
                new Field("held_by", Shape.List(Shape.Text), "the nodes that hold it, in preference order"),
                new Field("primary", Shape.Text.OrNull(), "the node that leads it; null: not known"),
                OldFields.RingReplicas)), "every partition"),
        ]);

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}
