using System.Globalization;
using KvStore.Daemon.Ctl.Legacy;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>How far a node is on its way into a cluster.</summary>
internal static class InitDocument
{
    public const string Schema = "kvd.init/1";

    public static DocumentWriter Json(InitReply reply) => new DocumentWriter(Schema, ok: true)
        .Text("state", reply.IsMember ? "member" : "waiting")
        .Number("size", reply.Size)
        .Optional("invitation", reply.Invitation)
        .List("nodes", reply.Nodes, (item, node) => item.Wide("id", node.Node == 0 ? null : node.Node).Text("name", node.Name).Text("address", node.Address))
        .Wide("operation", reply.Operation?.Id);

    public static string Text(InitReply reply)
    {
        var nodes = string.Join(", ", reply.Nodes.Select(node => $"{node.Name} {node.Address}"));
        if (reply.IsMember) return reply.Invitation.Length > 0 ? $"On the new host, {HowToJoin(reply)}" : $"The cluster has {reply.Size} nodes: {nodes}\n{(reply.Operation is { } operation ? ChangeDocument.Begun(operation) : "")}";
        var missing = reply.Size - reply.Nodes.Count;
        var others = missing == 1 ? "one more node" : $"{missing} more nodes";
        if (reply.Invitation.Length == 0) return $"These have come: {nodes}. The cluster waits for {others}.\n";
        var isLocal = reply.Nodes.Any(node => HostPort.TryParse(node.Address, out var address) && address.IsLoopback);
        return $"The cluster waits for {others}. On each, {HowToJoin(reply)}"
            + (isLocal ? HumanText.Wrap("Only nodes on this host can join, because this node has a loopback address. To change that, set network.listen, restart kvd, and repeat this command.") : "");
    }

    private static string HowToJoin(InitReply reply) => $"run 'sudo kvctl cluster join' within 24 hours, and paste this line:\n\n  {reply.Invitation}\n\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "How far a node is on its way into a cluster.",
        [
            new("state", Shape.OneOf(["waiting", "member", .. InitWithNodes.States]), "whether the cluster has begun; the last two only with --nodes"),
            new("size", Shape.Integer, "with how many nodes it begins, or how many it has"),
            new("invitation", Shape.Text.OrNull(), "for 'cluster join' on the other hosts; from a founder that waits, or from a member that was asked for one"),
            new("nodes", Shape.List(Shape.Object(
                new Field("id", Shape.Wide.OrNull(), "its number; null until the cluster has begun"),
                new Field("name", Shape.Text, "its name"),
                new Field("address", Shape.Text, "host:port of the data protocol"))), "who has come"),
            new("operation", Shape.Wide.OrNull(), "brings a node that joined later its share of the data: for 'kvctl op'"),
        ],
        InitWithNodes.Fields);
}
