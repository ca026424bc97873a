using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>How a cluster goes on, or would go on, that has lost most replicas of some partitions.</summary>
internal static class RecoverDocument
{
    public const string Schema = "kvd.recover/1";
    public const string Yes = "yes";

    public static DocumentWriter Json(RecoverReply reply, bool isPlan) => new DocumentWriter(Schema, ok: true)
        .Flag("plan", isPlan)
        .Number("partitions", reply.PartitionCount)
        .List("recovered", reply.Partitions, (item, partition) => item
            .Number("partition", partition.Partition).Text("node", partition.Node).Moment("last_entry_at", partition.TimeMs == 0 ? null : (long)partition.TimeMs))
        .Texts("vacant", reply.Vacant);

    /// <param name="lost">The members of which the operator says that they are lost.</param>
    public static string Text(RecoverReply reply, bool isPlan, IReadOnlyList<string> lost)
    {
        if (reply.Partitions.Count == 0) return HumanText.Wrap("Done already: every partition goes on.") + Vacancies(reply, isPlan: false);
        var table = new TextTable("NODE", "PARTITIONS", "LAST ENTRIES").Right("PARTITIONS");
        foreach (var copies in reply.Partitions.GroupBy(partition => (partition.Node, IsEmpty: partition.TimeMs == 0)))
            table.Add(copies.Key.Node, copies.Count().ToString(CultureInfo.InvariantCulture), copies.Key.IsEmpty ? "nothing is left: they begin empty" : Span([.. copies.Select(partition => (long)partition.TimeMs)]));
        var text = new StringBuilder();
        table.AppendTo(text);
        var empty = reply.Partitions.Count(partition => partition.TimeMs == 0);
        text.Append('\n').Append(HumanText.Wrap(
            $"{reply.Partitions.Count} of {reply.PartitionCount} partitions {(isPlan ? "would go on" : "go on")} with the newest copy that is left{(empty > 0 ? $", {empty} of them without any data" : "")}. "
            + $"Writes that only the lost copies had {(isPlan ? "would be" : "are")} gone. The other nodes get new copies by themselves."));
        text.Append(Vacancies(reply, isPlan));
        if (isPlan && lost.Count > 0) text.Append('\n').Append(Warning(lost));
        if (isPlan) text.Append("\nNothing has changed. To do it, repeat the command without --plan.\n");
        return text.ToString();
    }

    /// <summary>What it may cost. A host that is only cut off does not see a majority that works.</summary>
    public static string Warning(IReadOnlyList<string> lost) => HumanText.Wrap(lost.Count switch
    {
        0 => "The newest copy that is left of each partition counts from now on. Writes that it lacks are lost for good. --plan shows how old it is.",
        1 => $"This host cannot know whether {lost[0]} still runs. If it does, everything that it has acknowledged since is lost: switch it off first.",
        _ => $"This host cannot know whether {Spoken.And(lost)} still run. If they do, everything that they have acknowledged since is lost: switch them off first.",
    });

    /// <summary>What a person has to type before anything happens: the names again, or <see cref="Yes"/>.</summary>
    public static string Question(IReadOnlyList<string> lost) => lost.Count switch
    {
        0 => $"If you want that, type {Yes}:",
        1 => $"If it is off and its data is lost for good, type {lost[0]}:",
        _ => $"If they are off and their data is lost for good, type {string.Join(' ', lost)}:",
    };

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "How a cluster goes on, or would go on, that has lost most replicas of some partitions.",
        [
            new("plan", Shape.Flag, "whether nothing was changed"),
            new("partitions", Shape.Integer, "how many there are"),
            new("recovered", Shape.List(Shape.Object(
                new Field("partition", Shape.Integer, "its number"),
                new Field("node", Shape.Text, "the node whose copy counts from now on"),
                new Field("last_entry_at", Shape.Moment.OrNull(), "when the newest entry there was written; null if nothing is left"))), "those that had no majority"),
            new("vacant", Shape.List(Shape.Text), "lost members whose places new nodes have to take"),
        ]);

    /// <summary>When the partitions were written last: those with the oldest and the newest entry.</summary>
    private static string Span(IReadOnlyCollection<long> times) =>
        times.Min() == times.Max() ? DocumentWriter.MomentText(times.Max()) : $"{DocumentWriter.MomentText(times.Min())} to {DocumentWriter.MomentText(times.Max())}";

    private static string Vacancies(RecoverReply reply, bool isPlan) => reply.Vacant.Count == 0 ? "" : '\n' + HumanText.Wrap(
        $"Strong writes {(isPlan ? "would be" : "are")} refused until a partition has two copies, so new nodes have to take the places of {Spoken.And(reply.Vacant)}. For each, {Remedy.Replace(reply.Vacant[0])}.");
}
