using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The progress of a bootstrap or a join.</summary>
internal static class InitDocument
{
    public const string Schema = "kvd.init/1";

    private static readonly Fields<InitMember> s_node = new Fields<InitMember>()
        .Add("id", Shape.Wide.OrNull(), node => node.Node == 0 ? null : node.Node,
            "node ID; null until the cluster is bootstrapped")
        .Add("name", Shape.Text, node => node.Name, "node name")
        .Add("address", Shape.Text, node => node.Address, "advertised host:port");

    private static readonly Fields<InitReply> s_fields = new Fields<InitReply>()
        .Add("state", Shape.OneOf("waiting", "member"),
            reply => reply.IsMember ? "member" : "waiting",
            "whether the cluster is bootstrapped")
        .Add("size", Shape.Integer, reply => reply.Size, "initial or current number of nodes")
        .Add("invitation", Shape.OptionalText, reply => reply.Invitation,
            "the invitation for 'cluster join' on other hosts; set by a bootstrapping node, or by a member on request")
        .Add("nodes", s_node.List, reply => reply.Nodes, "the nodes that have joined")
        .Add("operation", Shape.Wide.OrNull(), reply => reply.Operation?.Id,
            "ID of the operation that moves data to a node that joined later, for 'kvctl op'");

    public static DocumentWriter Json(InitReply reply) => s_fields.Json(Schema, reply);

    public static string Text(InitReply reply)
    {
        var nodes = string.Join(", ", reply.Nodes.Select(node => $"{node.Name} {node.Address}"));
        if (reply.IsMember && reply.Invitation.Length > 0) return $"On the new host, {HowToJoin(reply)}";
        var begun = reply.Operation is { } operation ? ClusterChangeDocument.Begun(operation) : "";
        if (reply.IsMember) return $"The cluster has {reply.Size} nodes: {nodes}\n{begun}";
        var missing = reply.Size - reply.Nodes.Count;
        var others = missing == 1 ? "one more node" : $"{missing} more nodes";
        if (reply.Invitation.Length == 0) return $"Joined so far: {nodes}. The cluster is waiting for {others}.\n";
        var isLocal = reply.Nodes.Any(node => HostPort.TryParse(node.Address, out var address) && address.IsLoopback);
        var text = $"The cluster is waiting for {others}. On each, {HowToJoin(reply)}";
        if (!isLocal) return text;
        return text + HumanText.Wrap("Only nodes on this host can join, because this node has a loopback address. "
            + "To change that, set network.listen, restart kvd, and repeat this command.");
    }

    private static string HowToJoin(InitReply reply) =>
        $"run 'sudo kvctl cluster join' within 24 hours, and paste this invitation:\n\n  {reply.Invitation}\n\n";

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The progress of a bootstrap or a join.",
        [new("changed", Shape.Flag, "only from 'cluster init --if-absent': false if the node was a member already")]);
}
