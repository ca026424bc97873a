using System.Diagnostics;
using KvStore.Core.Timelines;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Fetches the latency breakdown of a request from the nodes.</summary>
internal static class RequestTrace
{
    /// <summary>Returns null without --trace. A failure to fetch the trace does not fail the request.</summary>
    /// <param name="start">When the request was sent, by <see cref="Stopwatch.GetTimestamp"/>.</param>
    public static async Task<IReadOnlyList<TimelineStep>?> AskAsync(KvClient client, TimesRequest request, long start, CtlContext context)
    {
        if (!context.Settings.Trace) return null;
        try
        {
            var reply = await client.Admin.TimesAsync(request, cancellation: context.Interrupted);
            return Timeline.Of(request.IsWrite, reply.Nodes, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds);
        }
        catch (KvException failure)
        {
            context.Say($"kvctl: no trace: {failure.Message}");
            return null;
        }
    }

    /// <summary>Prints the trace after the result, on standard error.</summary>
    /// <param name="steps">Null without --trace.</param>
    public static void Say(IReadOnlyList<TimelineStep>? steps, NodeNames names, long elapsedUs, CtlContext context)
    {
        if (steps is null) return;
        context.Flush();
        context.Say(TraceDocument.Text(steps, names, elapsedUs));
    }
}
