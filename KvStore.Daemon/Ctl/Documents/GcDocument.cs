using KvStore.Daemon.Ctl.Operations;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What keeps the space of deleted records.</summary>
internal static class GcDocument
{
    public const string Schema = "kvd.gc/1";

    /// <param name="nowMs">In ms since the Unix epoch.</param>
    public static DocumentWriter Json(GcReport report, NodeNames names, long nowMs) => new DocumentWriter(Schema, ok: true)
        .Number("partitions", report.Partitions)
        .Number("unanswered", report.Unanswered)
        .List("obstacles", report.BlockedReasons, (item, blockedReason) => item
            .Text("node", names[blockedReason.Node])
            .Wide("id", blockedReason.Node)
            .Text("obstacle", WordOf(blockedReason.Why))
            .Moment("away_since", SinceMs(blockedReason, nowMs))
            .Moment("counts_until", UntilMs(blockedReason, nowMs))
            .Numbers("held", blockedReason.Partitions.Select(partition => (int)partition)));

    public static string Text(GcReport report, NodeNames names, long nowMs)
    {
        var text = string.Concat(report.BlockedReasons.Select(blockedReason => HumanText.Wrap(SentenceOf(blockedReason, names[blockedReason.Node]!, nowMs))));
        if (report.Unanswered > 0) text += HumanText.Wrap($"{Count(report.Unanswered)} did not answer, because no primary could be reached: see 'kvctl cluster status'.");
        return text.Length > 0 ? text : HumanText.Wrap("Nothing is in the way. The space of deleted and expired records comes back by itself, mostly within half an hour.");
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What keeps the space of deleted records.",
        [
            new("partitions", Shape.Integer, "how many were asked about"),
            new("unanswered", Shape.Integer, "of how many the primary did not answer"),
            new("obstacles", Shape.List(Shape.Object(
                new("node", Shape.Text, "its name"),
                new("id", Shape.Wide, "its number, never used again: other nodes may have had the same name"),
                new("obstacle", Shape.OneOf([.. Enum.GetValues<FloorObstacle>().Where(why => why != FloorObstacle.None).Select(WordOf)]), "away: it may come back with older values; unmerged: it has fast writes that are not merged yet; behind: it has not written them to its tables for long; removed: it is no member any more, and may still have fast writes"),
                new("away_since", Shape.Moment.OrNull(), "since when it has been away"),
                new("counts_until", Shape.Moment.OrNull(), "after that, deleted records no longer wait for it"),
                new("held", Shape.List(Shape.Integer), "the partitions whose deleted records wait for it"))), "the nodes that others wait for; empty if nothing is in the way"),
        ]);

    private static string SentenceOf(GcBlocker blockedReason, string node, long nowMs) => blockedReason.Why switch
    {
        FloorObstacle.Away => $"{node} has been away since {DocumentWriter.MomentText(SinceMs(blockedReason, nowMs)!.Value)}, and may come back with older values. So {Count(blockedReason.Partitions.Count)} must keep deleted records, but not longer than until {DocumentWriter.MomentText(UntilMs(blockedReason, nowMs)!.Value)}. If it never returns: {Remedy.Replace(node)}, and then 'sudo kvctl gc forget {blockedReason.Node}'.",
        FloorObstacle.Removed => $"{node} (node {blockedReason.Node}) was removed from the cluster. It has been away since {DocumentWriter.MomentText(SinceMs(blockedReason, nowMs)!.Value)}, and may have fast writes that nobody else has. So {Count(blockedReason.Partitions.Count)} must keep deleted records, but not longer than until {DocumentWriter.MomentText(UntilMs(blockedReason, nowMs)!.Value)}. Start it once more with its old data, and it hands these writes over. If that data was deleted, or is lost for good: 'sudo kvctl gc forget {blockedReason.Node}'.",
        FloorObstacle.Unmerged => $"{node} has fast writes that are not merged yet. Until they are, {Count(blockedReason.Partitions.Count)} may have to keep deleted records.",
        _ => $"{node} has not written the deletions of {Count(blockedReason.Partitions.Count)} to its tables for a long time. 'kvctl cluster status' may say why, and so may 'sudo journalctl -u kvd' on its host.",
    };

    private static string WordOf(FloorObstacle why) => why.ToString().ToLowerInvariant();

    private static string Count(int partitions) => partitions == 1 ? "1 partition" : $"{partitions} partitions";

    private static long? SinceMs(GcBlocker blockedReason, long nowMs) => IsAway(blockedReason) ? nowMs - (long)blockedReason.AwayMs : null;

    private static long? UntilMs(GcBlocker blockedReason, long nowMs) => IsAway(blockedReason) ? nowMs + (long)blockedReason.LeftMs : null;

    private static bool IsAway(GcBlocker blockedReason) => blockedReason.Why is FloorObstacle.Away or FloorObstacle.Removed;
}
