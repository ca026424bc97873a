using System.Globalization;
using KvStore.Core.Timelines;

namespace KvStore.Daemon.Reporting;

/// <summary>Where the time of a request went: the field `trace` of its document, or a table.</summary>
internal static class TraceDocument
{
    private const int BarWidth = 30;

    /// <summary>Shorter steps would only fill the table.</summary>
    private const int MinUs = 10;

    private static readonly Fields<(TimelineStep Step, NodeNames Names)> s_step =
        new Fields<(TimelineStep Step, NodeNames Names)>()
        .Add("step", Shape.Word<StepKind>(NameOf), row => row.Step.Kind, "kind of step")
        .Add("node", Shape.Text.OrNull(), row => row.Names[row.Step.Node], "the node that did it")
        .Add("to", Shape.Text.OrNull(), row => row.Names[row.Step.To],
            "destination of a network hop, or the node that had the request; null for other steps")
        .Add("at_us", Shape.Integer, row => row.Step.AtUs,
            "when it began, in microseconds since the request came to the first node")
        .Add("took_us", Shape.Integer, row => row.Step.TookUs, "how long it took; steps of different nodes overlap");

    public static Field Field =>
        new("trace", s_step.List, "with --trace: the latency breakdown; empty if no node had to wait");

    /// <param name="steps">Null without --trace.</param>
    public static DocumentWriter Trace(this DocumentWriter document, IReadOnlyList<TimelineStep>? steps, NodeNames names) => steps is null ? document
        : document.List("trace", steps.Select(step => (step, names)), s_step.Write);

    /// <param name="elapsedUs">As kvctl measured it.</param>
    public static string Text(IReadOnlyList<TimelineStep> steps, NodeNames names, long elapsedUs)
    {
        var table = new TextTable("AT MS", "TOOK MS", "NODE", "STEP", "").Right("AT MS", "TOOK MS");
        var endUs = steps.Count == 0 ? 0 : steps.Max(step => (long)step.AtUs + step.TookUs);
        foreach (var step in steps.Where(step => step.TookUs >= MinUs))
        {
            var what = step.Describe(node => names[node] ?? "another node") + (step.Records > 1 ? $" of {step.Records} records" : "");
            table.Add(Ms(step.AtUs), Ms(step.TookUs), names[step.Node] ?? "", what, Bar(step, endUs));
        }

        table.Add("", Ms(Math.Max(0, elapsedUs - endUs)), "kvctl", "hop to the node and back", "");
        return table.ToString().TrimEnd('\n');
    }

    private static string Bar(in TimelineStep step, long endUs)
    {
        var start = (int)(step.AtUs * BarWidth / endUs);
        return new string(' ', start) + new string('#', Math.Max(1, (int)(((long)step.AtUs + step.TookUs) * BarWidth / endUs) - start));
    }

    private static string Ms(long us) => (us / 1000.0).ToString("0.00", CultureInfo.InvariantCulture);

    private static string NameOf(StepKind kind) => kind switch
    {
        StepKind.Search => "search",
        StepKind.Way => "way",
        StepKind.Queue => "queue",
        StepKind.Fsync => "fsync",
        StepKind.Confirmation => "confirmation",
        StepKind.Read => "read",
        StepKind.Answer => "answer",
        _ => "elsewhere",
    };
}
