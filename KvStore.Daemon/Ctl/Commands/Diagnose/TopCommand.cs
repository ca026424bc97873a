using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Live;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>`top`: shows the activity of the nodes, refreshed every second.</summary>
internal sealed class TopCommand() : CtlCommand("top", "show live request rates and latencies per node", "kvctl top")
{
    /// <summary>The first rates need some time between two samples.</summary>
    private static readonly TimeSpan s_firstInterval = TimeSpan.FromMilliseconds(300);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var survey = new LiveSurvey(context);
        var last = await survey.AskAsync(context.Interrupted);
        await Task.Delay(s_firstInterval, context.Streams.Time, context.Interrupted);
        return await new LiveView(context, now => TopDocument.Json(Before(now), now), (now, color) => TopDocument.Text(Before(now), now, color))
            .RunAsync(survey);

        ClusterHealth Before(ClusterHealth now)
        {
            (var before, last) = (last, now);
            return before;
        }
    }
}
