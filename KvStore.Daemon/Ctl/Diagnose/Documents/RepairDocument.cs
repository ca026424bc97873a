using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>The progress and the result of a scrub.</summary>
internal static class RepairDocument
{
    public const string Schema = "kvd.repair/1";

    public static DocumentWriter Json(RepairProgress progress) => new DocumentWriter(Schema, ok: true)
        .Fraction("done", progress.Done, digits: 4)
        .Number("partitions", progress.Partitions)
        .Number("matching", progress.Equal)
        .Number("replacing", progress.Replacing)
        .Number("incomplete", progress.Incomplete)
        .Numbers("undecided", progress.WithoutMajority)
        .List("corrupt_files", Sorted(progress).Where(found => found.Kind == RepairEventKind.CorruptFile), (item, found) => item
            .Text("node", found.Node)
            .Text("file", found.File))
        .List("replaced_replicas", Sorted(progress).Where(found => found.Kind != RepairEventKind.CorruptFile), (item, found) => item
            .Text("node", found.Node)
            .Number("partition", found.Partition)
            .Text("cause", found.Kind == RepairEventKind.ReplacedCorrupt ? "corruption" : "divergence"));

    /// <summary>Returns the progress line.</summary>
    public static string Line(RepairProgress progress) =>
        $"compared {progress.Equal} of {progress.Partitions} partitions"
        + $"{(progress.Replacing > 0 ? $"; replicas of {progress.Replacing} are being replaced" : "")}";

    /// <summary>Returns the final report.</summary>
    public static string Text(RepairProgress progress) =>
        string.Concat(Sorted(progress).GroupBy(found => (found.Node, found.Kind)).Select(group => Describe(group.Key.Node, group.Key.Kind, [.. group])))
        + Verdict(progress);

    private static IEnumerable<RepairFinding> Sorted(RepairProgress progress) => progress.Findings
        .OrderBy(found => found.Node, StringComparer.Ordinal).ThenBy(found => found.Kind).ThenBy(found => found.Partition)
        .ThenBy(found => found.File, StringComparer.Ordinal);

    private static string Describe(string node, RepairEventKind kind, List<RepairFinding> findings)
    {
        var isOne = findings.Count == 1;
        if (kind == RepairEventKind.CorruptFile)
        {
            return HumanText.Wrap($"{node} found corruption, and rewrites {(isOne ? "this file" : "these files")}. Check its disk.")
                + string.Concat(findings.Select(found => $"  {found.File}\n"));
        }

        var replicas = $"{(isOne ? "replica of partition" : "replicas of partitions")} {Spoken.And(findings.Select(found => $"{found.Partition}"))}";
        return HumanText.Wrap(kind == RepairEventKind.ReplacedCorrupt
            ? $"{node} replaced its corrupt {replicas}."
            : $"{node} replaced its {replicas}, which differed from the others. This is a bug in kvd: please report it.");
    }

    private static string Verdict(RepairProgress progress) => HumanText.Wrap(progress.WithoutMajority.Count == 0
        ? $"All replicas of {progress.Partitions} partitions are {(progress.Findings.Count > 0 ? "now " : "")}identical and intact."
        : $"In {progress.WithoutMajority.Count} of {progress.Partitions} partitions the replicas differ, "
            + $"and no majority of them agrees ({string.Join(", ", progress.WithoutMajority)}), so kvd cannot tell which one is right. "
            + "Nothing was changed there. This is a bug in kvd: please report it with the logs of all nodes, and keep the data directories.");

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The progress of a scrub of all replicas; printed whenever it changes.",
        [
            new("done", Shape.Number, "fraction done, 0 to 1; 1 in the last document"),
            new("partitions", Shape.Integer, "number of partitions to scrub"),
            new("matching", Shape.Integer, "partitions whose replicas are identical and intact"),
            new("replacing", Shape.Integer, "partitions in which a replica is corrupt or has diverged, and is being replaced"),
            new("incomplete", Shape.Integer, "partitions that wait, because a replica is unreachable or moving"),
            new("undecided", Shape.List(Shape.Integer), "partitions whose replicas differ, and no majority of them agrees"),
            new("corrupt_files", Shape.List(Shape.Object(
                new("node", Shape.Text, "node name"),
                new("file", Shape.Text, "the path on that node"))), "the tables in which corruption was found since the command began; the node rewrites them"),
            new("replaced_replicas", Shape.List(Shape.Object(
                new("node", Shape.Text, "node name"),
                new("partition", Shape.Integer, "partition number"),
                new("cause", Shape.OneOf(["corruption", "divergence"]), "corruption: records could not be read; divergence: it differed from the majority"))),
                "the replicas that were replaced since the command began"),
        ]);
}
