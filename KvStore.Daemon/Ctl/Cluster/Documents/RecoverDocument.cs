using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The result of a forced recovery, or of its dry run.</summary>
internal static class RecoverDocument
{
    public const string Schema = "kvd.recover/1";
    public const string Yes = "yes";

    public static DocumentWriter Json(RecoverReply reply, bool isPlan) => new DocumentWriter(Schema, ok: true)
        .Flag("plan", isPlan)
        .Number("partitions", reply.PartitionCount)
        .List("recovered", reply.Partitions, (item, partition) => item
            .Number("partition", partition.Partition).Text("node", partition.Node)
            .Moment("last_entry_at", partition.TimeMs == 0 ? null : (long)partition.TimeMs))
        .Texts("vacant", reply.Vacant);

    /// <param name="lost">The members of which the operator says that they are lost.</param>
    public static string Text(RecoverReply reply, bool isPlan, IReadOnlyList<string> lost)
    {
        if (reply.Partitions.Count == 0) return HumanText.Wrap("Already done: no partition needs recovery.") + Vacancies(reply, isPlan: false);
        var table = new TextTable("NODE", "PARTITIONS", "LAST ENTRIES").Right("PARTITIONS");
        foreach (var replicas in reply.Partitions.GroupBy(partition => (partition.Node, IsEmpty: partition.TimeMs == 0)))
            table.Add(
                replicas.Key.Node, replicas.Count().ToString(CultureInfo.InvariantCulture),
                replicas.Key.IsEmpty ? "none: they restart empty" : Span([.. replicas.Select(partition => (long)partition.TimeMs)]));
        var text = new StringBuilder();
        table.AppendTo(text);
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

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The result of a forced recovery, or of its dry run.",
        [
            new("plan", Shape.Flag, "whether this was a dry run"),
            new("partitions", Shape.Integer, "total number of partitions"),
            new("recovered", Shape.List(Shape.Object(
                new Field("partition", Shape.Integer, "partition number"),
                new Field("node", Shape.Text, "the node whose replica the partition recovers from"),
                new Field(
                    "last_entry_at", Shape.Moment.OrNull(),
                    "time of that replica's newest entry; null if no data survived"))), "the partitions that had lost their quorum"),
            new("vacant", Shape.List(Shape.Text), "lost members that new nodes must replace"),
        ]);

    /// <summary>Formats the range of the times at which the partitions were last written.</summary>
    private static string Span(IReadOnlyCollection<long> times) =>
        times.Min() == times.Max()
            ? DocumentWriter.MomentText(times.Max())
            : $"{DocumentWriter.MomentText(times.Min())} to {DocumentWriter.MomentText(times.Max())}";

    private static string Vacancies(RecoverReply reply, bool isPlan) => reply.Vacant.Count == 0 ? "" : '\n' + HumanText.Wrap(
        $"Strong writes {(isPlan ? "would be" : "are")} refused until a partition has two replicas, so new nodes must replace {Spoken.And(reply.Vacant)}. "
        + $"For each, {Remedy.Replace(reply.Vacant[0])}.");
}
