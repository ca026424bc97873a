using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What a change of the cluster leads to, or would lead to.</summary>
internal static class ChangeDocument
{
    public const string Schema = "kvd.change/1";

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
        .Wide("topology_version", reply.Version);

    public static string Text(ChangeReply reply, bool isPlan)
    {
        var text = new StringBuilder();
        if (reply.Operation is not { } operation) text.Append("Nothing to change.\n");
        else if (operation.Result == OperationResult.Done) text.Append($"{operation.Title}: done already\n");
        else if (operation.IsOpen && reply.Replicas == 0 && operation.Replicas > 0)
            text.Append($"{operation.Title}: under way already, {HumanText.Count(operation.Replicas)} replicas, {HumanText.Bytes(operation.Bytes)} (op {operation.Id})\n");
        else
        {
            var size = $"{HumanText.Count(reply.Replicas)} of {HumanText.Count(reply.AllReplicas)} replicas, {HumanText.Bytes(reply.Bytes)}";
            text.Append(isPlan ? $"{operation.Title}: would copy {size}, which takes {SpokenDuration.Of(TimeSpan.FromSeconds(Math.Max(1, reply.Seconds)))} or more\n"
                : operation.IsOpen ? $"{operation.Title}: {size} (op {operation.Id})\n" : $"{operation.Title}: {operation.Result.ToString().ToLowerInvariant()}\n");
        }

        foreach (var ended in reply.Ended) text.Append($"This {(isPlan ? "would end" : "ends")} op {ended.Id} ({ended.Title}).\n");
        if (reply.GivenUp.Length > 0) text.Append(HumanText.Wrap($"{reply.GivenUp}."));
        return text.ToString();
    }

    /// <summary>What an operation is about to do.</summary>
    public static string Begun(ClusterOperation operation) =>
        $"{operation.Title}: {HumanText.Count(operation.Replicas)} replicas, {HumanText.Bytes(operation.Bytes)} (op {operation.Id})\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What a change of the cluster leads to, or would lead to.",
        [
            new("plan", Shape.Flag, "whether nothing was changed"),
            new("operation", Shape.Wide.OrNull(), "to wait for with 'kvctl op wait'; null if there is nothing to wait for"),
            new("title", Shape.Text.OrNull(), "the operation for people"),
            new("ends", Shape.List(Shape.Wide), "older operations about the same nodes"),
            new("replicas", Shape.Integer, "how many replicas are copied to other nodes"),
            new("all_replicas", Shape.Integer, "how many there are"),
            new("bytes", Shape.Wide, "about how large the copied ones are"),
            new("seconds", Shape.Integer, "how long the copying takes at least, with the 'move_rate' of the nodes"),
            new("given_up", Shape.Text.OrNull(), "what is missing without a node that cannot be reached; null if nothing is"),
            new("topology_version", Shape.Wide, "of the topology document"),
        ]);
}
