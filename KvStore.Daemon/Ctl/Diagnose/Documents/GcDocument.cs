using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What holds back the GC horizon, and so keeps tombstones on disk.</summary>
internal static class GcDocument
{
    public const string Schema = "kvd.gc/1";

    /// <param name="nowMs">The current time, in ms since the Unix epoch.</param>
    public static DocumentWriter Json(GcReport report, NodeNames names, long nowMs) => new DocumentWriter(Schema, ok: true)
        .Number("partitions", report.Partitions)
        .Number("unanswered", report.Unanswered)
        .List("obstacles", report.Blockers, (item, blocker) => item
            .Text("node", names[blocker.Node])
            .Wide("id", blocker.Node)
            .Text("obstacle", WordOf(blocker.Why))
            .Moment("away_since", SinceMs(blocker, nowMs))
            .Moment("counts_until", UntilMs(blocker, nowMs))
            .Numbers("held", blocker.Partitions.Select(partition => (int)partition)));

    public static string Text(GcReport report, NodeNames names, long nowMs)
    {
        var text = string.Concat(report.Blockers.Select(blocker => HumanText.Wrap(SentenceOf(blocker, names[blocker.Node]!, nowMs))));
        if (report.Unanswered > 0)
            text += HumanText.Wrap($"{Count(report.Unanswered)} did not answer, because no primary could be reached: see 'kvctl cluster status'.");
        return text.Length > 0
            ? text
            : HumanText.Wrap(
                "Nothing blocks garbage collection. The disk space of deleted and expired records is reclaimed automatically, usually within 30 minutes.");
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What blocks the garbage collection of tombstones.",
        [
            new("partitions", Shape.Integer, "number of partitions checked"),
            new("unanswered", Shape.Integer, "number of partitions whose primary did not respond"),
            new("obstacles", Shape.List(Shape.Object(
                new("node", Shape.Text, "node name"),
                new("id", Shape.Wide, "node ID; unlike a name, it is never reused"),
                new(
                    "obstacle", Shape.OneOf([.. Enum.GetValues<FloorObstacle>().Where(why => why != FloorObstacle.None).Select(WordOf)]),
                    "away: the node is down, and may return with older values; unmerged: it has unmerged fast writes; behind: "
                    + "it has not flushed the deletions to its tables for a long time; removed: it is no longer a member, and may still have fast writes"),
                new("away_since", Shape.Moment.OrNull(), "when the node became unreachable"),
                new("counts_until", Shape.Moment.OrNull(), "when tombstones stop being kept for the node"),
                new(
                    "held", Shape.List(Shape.Integer),
                    "the partitions that keep tombstones for the node"))), "the nodes that block garbage collection; may be empty"),
        ]);

    private static string SentenceOf(GcBlocker blocker, string node, long nowMs) => blocker.Why switch
    {
        FloorObstacle.Away =>
            $"{node} has been unreachable since {Moment(SinceMs(blocker, nowMs))}, and may return with older values. "
            + $"So {Count(blocker.Partitions.Count)} must keep tombstones, at most until {Moment(UntilMs(blocker, nowMs))}. If it never returns: "
            + $"{Remedy.Replace(node)}, and then 'sudo kvctl gc forget {blocker.Node}'.",
        FloorObstacle.Removed =>
            $"{node} (node {blocker.Node}) was removed from the cluster. It has been unreachable since {Moment(SinceMs(blocker, nowMs))}, "
            + $"and may have fast writes that no other node has. So {Count(blocker.Partitions.Count)} must keep tombstones, "
            + $"at most until {Moment(UntilMs(blocker, nowMs))}. Start it once more with its old data, so that it merges these writes. "
            + $"If that data was deleted, or is permanently lost, run 'sudo kvctl gc forget {blocker.Node}'.",
        FloorObstacle.Unmerged =>
            $"{node} has fast writes that are not merged yet. Until they are, {Count(blocker.Partitions.Count)} may have to keep tombstones.",
        _ =>
            $"{node} has not flushed the deletions of {Count(blocker.Partitions.Count)} to its tables for a long time. Check 'kvctl cluster status', "
            + "and 'sudo journalctl -u kvd' on its host.",
    };

    private static string Moment(long? unixMs) => DocumentWriter.MomentText(unixMs!.Value);

    private static string WordOf(FloorObstacle why) => why.ToString().ToLowerInvariant();

    private static string Count(int partitions) => partitions == 1 ? "1 partition" : $"{partitions} partitions";

    private static long? SinceMs(GcBlocker blocker, long nowMs) => IsAway(blocker) ? nowMs - (long)blocker.AwayMs : null;

    private static long? UntilMs(GcBlocker blocker, long nowMs) => IsAway(blocker) ? nowMs + (long)blocker.LeftMs : null;

    private static bool IsAway(GcBlocker blocker) => blocker.Why is FloorObstacle.Away or FloorObstacle.Removed;
}
