using System.Globalization;
using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The result of a forced recovery, or of its dry run.</summary>
internal static class RecoverDocument
{
    public const string Schema = "kvd.recover/1";
    public const string Yes = "yes";

    private static readonly Fields<RecoveredPartition> s_partition = new Fields<RecoveredPartition>()
        .Add("partition", Shape.Integer, partition => partition.Partition, "partition number")
        .Add("node", Shape.Text, partition => partition.Node, "the node whose replica the partition recovers from")
        .Add("last_entry_at", Shape.OptionalMoment, partition => partition.TimeMs,
            "time of that replica's newest entry; null if no data survived");

    private static readonly Fields<(RecoverReply Reply, bool IsPlan)> s_fields =
        new Fields<(RecoverReply Reply, bool IsPlan)>()
        .Add("plan", Shape.Flag, run => run.IsPlan, "whether this was a dry run")
        .Add("partitions", Shape.Integer, run => run.Reply.PartitionCount, "total number of partitions")
        .Add("recovered", s_partition.List, run => run.Reply.Partitions, "the partitions that had lost their quorum")
        .Add("vacant", Shape.Texts, run => run.Reply.Vacant, "lost members that new nodes must replace");

    public static DocumentWriter Json(RecoverReply reply, bool isPlan) => s_fields.Json(Schema, (reply, isPlan));

    /// <param name="lost">The members of which the operator says that they are lost.</param>
    public static string Text(RecoverReply reply, bool isPlan, IReadOnlyList<string> lost)
    {
        if (reply.Partitions.Count == 0) return HumanText.Wrap("Already done: no partition needs recovery.") + Vacancies(reply, isPlan: false);
        var table = new TextTable("NODE", "PARTITIONS", "LAST ENTRIES").Right("PARTITIONS");
        foreach (var replicas in reply.Partitions.GroupBy(partition => (partition.Node, IsEmpty: partition.TimeMs == 0)))
            table.Add(
                replicas.Key.Node, replicas.Count().ToString(CultureInfo.InvariantCulture),
                replicas.Key.IsEmpty ? "none: they restart empty" : Span([.. replicas.Select(partition => (long)partition.TimeMs)]));
        var text = new StringBuilder($"{table}");
        var empty = reply.Partitions.Count(partition => partition.TimeMs == 0);
        text.Append('\n').Append(HumanText.Wrap(
            $"{reply.Partitions.Count} of {reply.PartitionCount} partitions {(isPlan ? "would recover" : "recover")} from the most recent surviving "
            + $"replica{(empty > 0 ? $", {empty} of them without any data" : "")}. "
            + $"Writes that only the lost replicas had {(isPlan ? "would be" : "are")} lost. The other replicas are rebuilt automatically."));
        text.Append(Vacancies(reply, isPlan));
        if (isPlan && lost.Count > 0) text.Append('\n').Append(Warning(lost));
        if (isPlan) text.Append("\nNothing was changed. To proceed, repeat the command without --plan.\n");
        return text.ToString();
    }

    /// <summary>Returns the warning about data loss. A partitioned host cannot see a majority that is still running.</summary>
    public static string Warning(IReadOnlyList<string> lost) => HumanText.Wrap(lost.Count switch
    {
        0 => "Each partition will continue from its most recent surviving replica. Writes that it lacks are permanently lost. --plan shows how old it is.",
        1 => $"This host cannot tell whether {lost[0]} still runs. If it does, everything that it has acknowledged since is lost: shut it down first.",
        _ =>
            $"This host cannot tell whether {Spoken.And(lost)} still run. If they do, everything that they have acknowledged since is lost: "
            + "shut them down first.",
    });

    /// <summary>Returns the confirmation prompt. The operator must retype the names, or <see cref="Yes"/>.</summary>
    public static string Question(IReadOnlyList<string> lost) => lost.Count switch
    {
        0 => $"To confirm, type {Yes}:",
        1 => $"If it is shut down and its data is permanently lost, type {lost[0]}:",
        _ => $"If they are shut down and their data is permanently lost, type {string.Join(' ', lost)}:",
    };

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The result of a forced recovery, or of its dry run.");

    /// <summary>Formats the range of the times at which the partitions were last written.</summary>
    private static string Span(IReadOnlyCollection<long> times) =>
        times.Min() == times.Max()
            ? DocumentWriter.MomentText(times.Max())
            : $"{DocumentWriter.MomentText(times.Min())} to {DocumentWriter.MomentText(times.Max())}";

    private static string Vacancies(RecoverReply reply, bool isPlan) => reply.Vacant.Count == 0 ? "" : '\n' + HumanText.Wrap(
        $"Strong writes {(isPlan ? "would be" : "are")} refused until a partition has two replicas, so new nodes must replace {Spoken.And(reply.Vacant)}. "
        + $"For each, {Remedy.Replace(reply.Vacant[0])}.");
}
