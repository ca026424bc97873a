using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>What holds back the GC horizon, and so keeps tombstones on disk.</summary>
internal static class GcDocument
{
    public const string Schema = "kvd.gc/1";

    private static readonly Fields<(GcBlocker Blocker, string Node, long NowMs)> s_obstacle =
        new Fields<(GcBlocker Blocker, string Node, long NowMs)>()
        .Add("node", Shape.Text, row => row.Node, "node name")
        .Add("id", Shape.Wide, row => row.Blocker.Node, "node ID; unlike a name, it is never reused")
        .Add("obstacle", Shape.Word(unused: FloorObstacle.None), row => row.Blocker.Why,
            "away: the node is down, and may return with older values; unmerged: it has unmerged fast writes; behind: "
            + "it has not flushed the deletions to its tables for a long time; removed: it is no longer a member, and may still have fast writes")
        .Add("away_since", Shape.Moment.OrNull(), row => SinceMs(row.Blocker, row.NowMs),
            "when the node became unreachable")
        .Add("counts_until", Shape.Moment.OrNull(), row => UntilMs(row.Blocker, row.NowMs),
            "when tombstones stop being kept for the node")
        .Add("held", Shape.Integers, row => row.Blocker.Partitions.Select(partition => (int)partition),
            "the partitions that keep tombstones for the node");

    private static readonly Fields<(GcReport Report, NodeNames Names, long NowMs)> s_fields =
        new Fields<(GcReport Report, NodeNames Names, long NowMs)>()
        .Add("partitions", Shape.Integer, gc => gc.Report.Partitions, "number of partitions checked")
        .Add("unanswered", Shape.Integer, gc => gc.Report.Unanswered,
            "number of partitions whose primary did not respond")
        .Add("obstacles", s_obstacle.List,
            gc => gc.Report.Blockers.Select(blocker => (blocker, gc.Names[blocker.Node]!, gc.NowMs)),
            "the nodes that block garbage collection");

    /// <param name="nowMs">The current time, in ms since the Unix epoch.</param>
    public static DocumentWriter Json(GcReport report, NodeNames names, long nowMs) =>
        s_fields.Json(Schema, (report, names, nowMs));

    public static string Text(GcReport report, NodeNames names, long nowMs)
    {
        var text = string.Concat(report.Blockers.Select(blocker => HumanText.Wrap(SentenceOf(blocker, names[blocker.Node]!, nowMs))));
        if (report.Unanswered > 0)
            text += HumanText.Wrap($"{Count(report.Unanswered)} did not answer, because no primary could be reached: see 'kvctl cluster status'.");
        return text.Length > 0
            ? text
            : HumanText.Wrap(
                "Nothing blocks garbage collection. A node reclaims the disk space of deleted, overwritten and expired records "
                + "within hours, if they take a third of its tables and over 8 MiB. Less may stay until later writes. "
                + "The compaction waits while its result would not fit on the disk.")
            + "\n" + HumanText.Wrap(
                "A key history keeps such values for longer: by default, for seven days after a manual change. "
                + "'sudo kvctl history list' shows the size of the histories, "
                + "and 'sudo kvctl history purge --prefix PREFIX' deletes past values for good.");
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "What blocks the garbage collection of tombstones.");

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

    private static string Count(int partitions) => partitions == 1 ? "1 partition" : $"{partitions} partitions";

    private static long? SinceMs(GcBlocker blocker, long nowMs) => IsAway(blocker) ? nowMs - (long)blocker.AwayMs : null;

    private static long? UntilMs(GcBlocker blocker, long nowMs) => IsAway(blocker) ? nowMs + (long)blocker.LeftMs : null;

    private static bool IsAway(GcBlocker blocker) => blocker.Why is FloorObstacle.Away or FloorObstacle.Removed;
}
