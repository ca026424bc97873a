using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>A cloned directory that was admitted, or old copies that were acknowledged.</summary>
internal static class AcceptDocument
{
    public const string Schema = "kvd.accept/1";

    public static DocumentWriter Json(AcceptReply reply) => new DocumentWriter(Schema, ok: true).Texts("accepted", reply.Nodes);

    public static string Text(AcceptedRisk risk, AcceptReply reply) => (risk, reply.Nodes.Count) switch
    {
        (AcceptedRisk.Clone, 0) => "This node is not waiting to be admitted; nothing was changed.\n",
        (AcceptedRisk.Clone, _) => $"{Spoken.And(reply.Nodes)} is admitted, and connects to the other nodes.\n",
        (_, 0) => "This node knows of no old copy; nothing was changed.\n",
        _ => $"The cluster no longer reports that {Spoken.And(reply.Nodes)} ran on an old copy of its data.\n",
    };

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The result of 'kvctl node admit' or 'kvctl cluster acknowledge'.",
        [new("accepted", Shape.List(Shape.Text), "names of the affected nodes; empty if there was nothing to do")]);
}
