using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The effect of a cluster change, or of its dry run.</summary>
internal static class ClusterChangeDocument
{
    public const string Schema = "kvd.change/1";

    private static readonly Fields<(ChangeReply Reply, bool IsPlan)> s_fields =
        new Fields<(ChangeReply Reply, bool IsPlan)>()
        .Add("plan", Shape.Flag, change => change.IsPlan, "whether this was a dry run")
        .Add("operation", Shape.Wide.OrNull(), change => change.IsPlan ? null : change.Reply.Operation?.Id,
            "operation ID for 'kvctl op wait'; null if there is nothing to wait for")
        .Add("title", Shape.Text.OrNull(), change => change.Reply.Operation?.Title,
            "human-readable title of the operation")
        .Add("ends", Shape.List(Shape.Wide), change => change.Reply.Ended.Select(ended => (ulong)ended.Id),
            "IDs of earlier operations on the same nodes, which this one ends")
        .Add("replicas", Shape.Integer, change => change.Reply.Replicas, "number of replicas to move")
        .Add("all_replicas", Shape.Integer, change => change.Reply.AllReplicas, "total number of replicas")
        .Add("bytes", Shape.Wide, change => change.Reply.Bytes, "estimated size of the replicas to move")
        .Add("seconds", Shape.Integer, change => change.Reply.Seconds,
            "minimum duration of the moves, given the nodes' 'move_rate'")
        .Add("given_up", Shape.OptionalText, change => change.Reply.GivenUp,
            "what is lost by proceeding without an unreachable node")
        .Add("warnings", Shape.Texts, change => change.Reply.Warnings,
            "what may delay the change, or make the cluster less safe")
        .Add("survival", SurvivalFields.Planned.OrNull(),
            change => change.Reply.Topology is { } after ? Survival.Planned(after) : null,
            "which losses the cluster survives afterwards; null if the change does not concern the placement")
        .Add("topology_version", Shape.Wide, change => change.Reply.Version, "version of the topology");

    /// <summary>Running clients learn new members, but one that starts knows only its given addresses.</summary>
    public const string UpdateAddresses =
        "Put the addresses from 'kvctl cluster members' into their connection strings, between the @ and the /, "
        + "and into their lists of endpoints. If you use cluster.members, update it in kvd.conf on all hosts.";

    public static DocumentWriter Json(ChangeReply reply, bool isPlan) => s_fields.Json(Schema, (reply, isPlan));

    public static string Text(ChangeReply reply, bool isPlan)
    {
        var text = new StringBuilder();
        if (reply.Operation is not { } operation) text.Append("Nothing to change.\n");
        else if (operation.Result == OperationResult.Done) text.Append($"{operation.Title}: already done\n");
        else if (operation.IsOpen && reply.Replicas == 0 && operation.Replicas > 0)
            text.Append(
                $"{operation.Title}: already in progress, {HumanText.Count(operation.Replicas)} replicas, "
                + $"{HumanText.Bytes(operation.Bytes)} (op {operation.Id})\n");
        else
        {
            var size = $"{HumanText.Count(reply.Replicas)} of {HumanText.Count(reply.AllReplicas)} replicas, {HumanText.Bytes(reply.Bytes)}";
            var duration = SpokenDuration.Of(TimeSpan.FromSeconds(Math.Max(1, reply.Seconds)));
            text.Append(isPlan ? $"{operation.Title}: would copy {size}, which takes {duration} or more\n"
                : operation.IsOpen ? $"{operation.Title}: {size} (op {operation.Id})\n"
                : $"{operation.Title}: {operation.Result.ToString().ToLowerInvariant()}\n");
        }

        foreach (var ended in reply.Ended) text.Append($"This {(isPlan ? "would end" : "ends")} op {ended.Id} ({ended.Title}).\n");
        if (reply.GivenUp.Length > 0) text.Append(HumanText.Wrap($"{reply.GivenUp}."));
        foreach (var warning in reply.Warnings) text.Append(HumanText.Wrap(warning));
        if (isPlan && reply.Topology is { } after) text.Append(HumanText.Wrap(Survival.Planned(after).Afterwards));
        if (reply.Operation is { Kind: OperationKind.Leave, Result: not OperationResult.Cancelled } leave)
            text.Append(HumanText.Wrap($"Clients must not depend on the address of {leave.Name}. {UpdateAddresses}"));
        return text.ToString();
    }

    /// <summary>What an operation is about to do.</summary>
    public static string Begun(ClusterOperation operation) =>
        $"{operation.Title}: {HumanText.Count(operation.Replicas)} replicas, {HumanText.Bytes(operation.Bytes)} (op {operation.Id})\n";

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The effect of a cluster change, or of its dry run.",
        new Field("changed", Shape.Flag, "only from 'token revoke' and 'snapshot restore --only-token': whether a token has changed"));
}
