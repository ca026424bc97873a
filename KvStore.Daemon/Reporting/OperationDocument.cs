using System.Globalization;
using System.Text;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A long-running cluster change, and its progress.</summary>
internal static class OperationDocument
{
    public const string Schema = "kvd.op/1";

    private const string NotKnown = "-";

    public static DocumentWriter Json(OperationProgress progress)
    {
        var operation = progress.Operation;
        return new DocumentWriter(Schema, ok: true)
            .Wide("id", operation.Id)
            .Text("kind", NameOf(operation.Kind))
            .Text("title", operation.Title)
            .Optional("node", operation.Name)
            .Optional("successor", operation.SuccessorName)
            .Text("state", StateOf(operation))
            .Moment("started_at", (long)operation.StartedMs)
            .Moment("ended_at", operation.IsOpen ? null : (long)operation.EndedMs)
            .Number("replicas", operation.Replicas)
            .Wide("bytes", operation.Bytes)
            .Fraction("done", progress.Done, digits: 4)
            .Texts("waits_for", progress.WaitsFor);
    }

    /// <summary>One operation in a few lines.</summary>
    public static string Text(OperationProgress progress)
    {
        var operation = progress.Operation;
        var text = new StringBuilder($"{operation.Title}: {(operation.IsOpen ? Percent(progress) : StateOf(operation))}\n");
        text.Append(
            $"{HumanText.Count(operation.Replicas)} replicas, {HumanText.Bytes(operation.Bytes)}; "
            + $"started {DocumentWriter.MomentText((long)operation.StartedMs)}");
        if (!operation.IsOpen) text.Append($", ended {DocumentWriter.MomentText((long)operation.EndedMs)}");
        text.Append('\n');
        foreach (var reason in progress.WaitsFor) text.Append(HumanText.Wrap($"Waiting: {reason}."));
        return text.ToString();
    }

    public static string Table(IReadOnlyCollection<OperationProgress> all)
    {
        if (all.Count == 0) return "No operations yet.\n";
        var text = new StringBuilder();
        var table = new TextTable("ID", "OPERATION", "STATE", "DATA", "STARTED").Right("ID", "DATA");
        foreach (var progress in all)
        {
            var operation = progress.Operation;
            table.Add(
                operation.Id.ToString(CultureInfo.InvariantCulture), operation.Title, operation.IsOpen ? Percent(progress) : StateOf(operation),
                operation.Bytes > 0 ? HumanText.Bytes(operation.Bytes) : NotKnown, DocumentWriter.MomentText((long)operation.StartedMs));
        }

        table.AppendTo(text);
        foreach (var progress in all)
            foreach (var reason in progress.WaitsFor) text.Append(HumanText.Wrap($"Operation {progress.Operation.Id} is waiting: {reason}."));
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A long-running cluster change that moves data.",
        Fields());

    public static Field[] Fields() =>
    [
        new("id", Shape.Wide, "operation ID, for 'kvctl op'"),
        new("kind", Shape.OneOf([.. Enum.GetValues<OperationKind>().Select(NameOf)]), "type of the operation"),
        new("title", Shape.Text, "human-readable title"),
        new("node", Shape.Text.OrNull(), "the node that joins, leaves or is replaced"),
        new("successor", Shape.Text.OrNull(), "the replacement node"),
        new("state", Shape.OneOf("open", "done", "cancelled"), "whether it has ended, and how"),
        new("started_at", Shape.Moment, "when it began"),
        new("ended_at", Shape.Moment.OrNull(), "when it ended"),
        new("replicas", Shape.Integer, "number of replicas to move, at the start"),
        new("bytes", Shape.Wide, "estimated size of those replicas"),
        new("done", Shape.Number, "fraction moved, 0 to 1"),
        new("waits_for", Shape.List(Shape.Text), "human-readable reasons why the moves are blocked; may be empty"),
    ];

    public static string NameOf(OperationKind kind) => kind.ToString().ToLowerInvariant();

    private static string StateOf(ClusterOperation operation) => operation.Result.ToString().ToLowerInvariant();

    private static string Percent(OperationProgress progress) => HumanText.Percent(progress.Done);
}
