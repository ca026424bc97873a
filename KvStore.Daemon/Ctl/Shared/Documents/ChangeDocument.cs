using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The effect of a cluster change, or of its dry run.</summary>
internal static class ChangeDocument
{
    public const string Schema = "kvd.change/1";

    /// <summary>Running clients learn new members, but one that starts knows only its given addresses.</summary>
    public const string UpdateAddresses =
        "Put the addresses from 'kvctl cluster members' into their connection strings, between the @ and the /, "
        + "and into their lists of endpoints. If you use cluster.members, update it in kvd.conf on all hosts.";

    public static DocumentWriter Json(ChangeReply reply, bool isPlan) => new DocumentWriter(Schema, ok: true)
        .Flag("plan", isPlan)
        .Text("operation", reply.Operation is { } operation && !isPlan ? operation.Id.ToString(CultureInfo.InvariantCulture) : null)
        .Text("title", reply.Operation?.Title)
        .Texts("ends", reply.Ended.Select(ended => ended.Id.ToString(CultureInfo.InvariantCulture)))
        .Number("replicas", reply.Replicas)
        .Number("all_replicas", reply.AllReplicas)
        .Wide("bytes", reply.Bytes)
        .Number("seconds", reply.Seconds)
        .Optional("given_up", reply.GivenUp)
        .Texts("warnings", reply.Warnings)
        .Survival(reply.Topology is null ? null : Survival.Planned(reply.Topology), isPlanned: true)
        .Wide("topology_version", reply.Version);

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

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The effect of a cluster change, or of its dry run.",
        [
            new("plan", Shape.Flag, "whether this was a dry run"),
            new("operation", Shape.Wide.OrNull(), "operation ID for 'kvctl op wait'; null if there is nothing to wait for"),
            new("title", Shape.Text.OrNull(), "human-readable title of the operation"),
            new("ends", Shape.List(Shape.Wide), "IDs of earlier operations on the same nodes, which this one ends"),
            new("replicas", Shape.Integer, "number of replicas to move"),
            new("all_replicas", Shape.Integer, "total number of replicas"),
            new("bytes", Shape.Wide, "estimated size of the replicas to move"),
            new("seconds", Shape.Integer, "minimum duration of the moves, given the nodes' 'move_rate'"),
            new("given_up", Shape.Text.OrNull(), "what is lost by proceeding without an unreachable node; null if nothing is"),
            new("warnings", Shape.List(Shape.Text), "what may delay the change, or make the cluster less safe"),
            new(
                "survival", SurvivalFields.Shape.OrNull(),
                "which losses the cluster survives afterwards; null if the change does not concern the placement"),
            new("topology_version", Shape.Wide, "version of the topology"),
        ],
        new Field("changed", Shape.Flag, "only from 'token revoke': false if --if-present found no such token"));
}
