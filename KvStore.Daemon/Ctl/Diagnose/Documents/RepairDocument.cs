using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>The progress and the result of a scrub.</summary>
internal static class RepairDocument
{
    public const string Schema = "kvd.repair/1";

    private static readonly Fields<RepairFinding> s_file = new Fields<RepairFinding>()
        .Add("node", Shape.Text, found => found.Node, "node name")
        .Add("file", Shape.Text, found => found.File, "the path on that node");

    private static readonly Fields<RepairFinding> s_replica = new Fields<RepairFinding>()
        .Add("node", Shape.Text, found => found.Node, "node name")
        .Add("partition", Shape.Integer, found => found.Partition, "partition number")
        .Add("cause", Shape.OneOf(["corruption", "divergence"]),
            found => found.Kind == RepairEventKind.ReplacedCorrupt ? "corruption" : "divergence",
            "corruption: records could not be read; divergence: it differed from the majority");

    private static readonly Fields<RepairProgress> s_fields = new Fields<RepairProgress>()
        .Add("done", Shape.Fraction(digits: 4), scrub => scrub.Done, "fraction done, 0 to 1; 1 in the last document")
        .Add("partitions", Shape.Integer, scrub => scrub.Partitions, "number of partitions to scrub")
        .Add("matching", Shape.Integer, scrub => scrub.Equal, "partitions whose replicas are identical and intact")
        .Add("replacing", Shape.Integer, scrub => scrub.Replacing,
            "partitions in which a replica is corrupt or has diverged, and is being replaced")
        .Add("incomplete", Shape.Integer, scrub => scrub.Incomplete,
            "partitions that wait, because a replica is unreachable or moving")
        .Add("undecided", Shape.Integers, scrub => scrub.WithoutMajority,
            "partitions whose replicas differ, and no majority of them agrees")
        .Add("corrupt_files", s_file.List, scrub => Sorted(scrub).Where(IsFile),
            "the tables in which corruption was found since the command began; the node rewrites them")
        .Add("replaced_replicas", s_replica.List, scrub => Sorted(scrub).Where(found => !IsFile(found)),
            "the replicas that were replaced since the command began");

    public static DocumentWriter Json(RepairProgress progress) => s_fields.Json(Schema, progress);

    /// <summary>Returns the progress line.</summary>
    public static string Line(RepairProgress progress) =>
        $"compared {progress.Equal} of {progress.Partitions} partitions"
        + $"{(progress.Replacing > 0 ? $"; replicas of {progress.Replacing} are being replaced" : "")}";

    /// <summary>Returns the final report.</summary>
    public static string Text(RepairProgress progress) =>
        string.Concat(Sorted(progress).GroupBy(found => (found.Node, found.Kind)).Select(group => Describe(group.Key.Node, group.Key.Kind, [.. group])))
        + Verdict(progress);

    private static bool IsFile(RepairFinding found) => found.Kind == RepairEventKind.CorruptFile;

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

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The progress of a scrub of all replicas; printed whenever it changes.");
}
