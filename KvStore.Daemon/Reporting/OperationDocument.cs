using System.Text;
using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A long-running cluster change, and its progress.</summary>
internal static class OperationDocument
{
    public const string Schema = "kvd.op/1";

    private const string NotKnown = "-";

    public static readonly Fields<OperationProgress> Fields = new Fields<OperationProgress>()
        .Add("id", Shape.Wide, op => op.Operation.Id, "operation ID, for 'kvctl op'")
        .Add("kind", Shape.Word<OperationKind>(), op => op.Operation.Kind, "type of the operation; retire is a rebuild")
        .Add("title", Shape.Text, op => op.Operation.Title, "human-readable title")
        .Add("node", Shape.OptionalText, op => op.Operation.Name, "the node that joins, leaves or is replaced")
        .Add("successor", Shape.OptionalText, op => op.Operation.SuccessorName, "the replacement node")
        .Add("state", Shape.OneOf("open", "done", "cancelled"), op => StateOf(op.Operation),
            "whether it has ended, and how")
        .Add("started_at", Shape.Moment, op => (long)op.Operation.StartedMs, "when it began")
        .Add("ended_at", Shape.Moment.OrNull(), op => op.Operation.IsOpen ? null : (long)op.Operation.EndedMs,
            "when it ended")
        .Add("replicas", Shape.Integer, op => op.Operation.Replicas, "number of replicas to move, at the start")
        .Add("bytes", Shape.Wide, op => op.Operation.Bytes, "estimated size of those replicas")
        .Add("done", Shape.Fraction(digits: 4), op => op.Done, "fraction moved, 0 to 1")
        .Add("waits_for", Shape.Texts, op => op.WaitsFor,
            "human-readable reasons why the moves are blocked");

    public static DocumentWriter Json(OperationProgress progress) => Fields.Json(Schema, progress);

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
        var table = new TextTable("ID", "OPERATION", "STATE", "DATA", "STARTED").Right("ID", "DATA");
        foreach (var progress in all)
        {
            var operation = progress.Operation;
            table.Add(
                $"{operation.Id}", operation.Title, operation.IsOpen ? Percent(progress) : StateOf(operation),
                operation.Bytes > 0 ? HumanText.Bytes(operation.Bytes) : NotKnown, DocumentWriter.MomentText((long)operation.StartedMs));
        }

        var text = new StringBuilder($"{table}");
        foreach (var progress in all)
            foreach (var reason in progress.WaitsFor) text.Append(HumanText.Wrap($"Operation {progress.Operation.Id} is waiting: {reason}."));
        return text.ToString();
    }

    public static string JsonSchema() => Fields.JsonSchema(Schema, "A long-running cluster change that moves data.");

    private static string StateOf(ClusterOperation operation) => operation.Result.ToString().ToLowerInvariant();

    private static string Percent(OperationProgress progress) => HumanText.Percent(progress.Done);
}
