using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Timelines;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Tracing.Requests;

/// <summary>
/// Gathers the steps of a request that was slow, or that its client traces. It logs a slow one, and gives both kinds to an observer that exports traces.
/// Any thread.
/// </summary>
internal sealed class RequestTracer(Coordinator coordinator)
{
    /// <summary>How long a report waits for the times of the other nodes.</summary>
    private const long TimeoutNs = 1_000_000_000;

    private readonly long _slowNs = coordinator.ThisNode.Options.SlowRequestMs is > 0 and var ms ? ms * 1_000_000L : long.MaxValue;
    private readonly bool _exports = coordinator.ThisNode.Observer.ExportsTraces;
    private readonly TraceQuotas _quotas = new();

    /// <summary>Whether the caller must pass a request to <see cref="Report"/>.</summary>
    public bool Wants(long tookNs, in TraceContext trace) => tookNs > _slowNs || (_exports && trace.IsSampled);

    public void Report(TracedRequest request)
    {
        var times = request.Times;
        var isSlow = times.AnsweredNs - times.ArrivedNs > _slowNs;
        if (!_quotas.TryTake(isSlow, _exports && request.Trace.IsSampled, times.AnsweredNs, out var suppressed)) return;
        var report = new PendingReport(coordinator.ThisNode, request, suppressed);
        if (times.Id.Number == 0) report.Complete([]);
        else coordinator.Submit(new TraceRequest(times.Id), new RequestContext { Sink = report, Id = 1, DeadlineNs = times.AnsweredNs + TimeoutNs });
    }

    /// <summary>Waits for the times of the other nodes.</summary>
    /// <param name="suppressed">How many slow requests were not logged since the last line. Null if this one is not logged.</param>
    private sealed class PendingReport(NodeContext node, TracedRequest request, int? suppressed) : IReplySink
    {
        public void Reply(ulong requestId, in Answer answer) =>
            Complete(answer.TryRead(FrameType.TimesReply, TimesReply.Decode, out var reply) ? reply.Nodes : []);

        public void Complete(IReadOnlyList<NodeTimes> nodes)
        {
            var seen = request.Times.Seen(node.Self, node.NowNs);
            var steps = Timeline.Of(request.IsWrite, nodes.Count == 0 ? [seen] : nodes, seen.Arrived);
            if (suppressed is not null) node.Log.Info(LineOf(steps));
            if (node.Observer.ExportsTraces) node.Observer.OnTraced(request with { Steps = steps, NameOf = NameOf });
        }

        private string LineOf(IReadOnlyList<TimelineStep> steps)
        {
            var what = $"{request.Consistency} {request.Operation}".TrimStart();
            var partition = request.Partition is { } known ? $", partition {known.Value}" : "";
            var failure = request.Error == KvError.None ? "" : $", {request.Error.Name()}";
            var client = request.Author is null ? "" : $"; client {request.Author}{(request.Client.Port == 0 ? "" : $" port {request.Client.Port}")}";
            var trace = request.Trace.IsNone ? "" : $"; trace {request.Trace.TraceId:x32}";
            var more = suppressed == 0 ? "" : $" ({suppressed} more were slow since the last such line)";
            return $"slow: {what}{partition}, {(request.Times.AnsweredNs - request.Times.ArrivedNs) / 1_000_000} ms{failure}: "
                + $"{string.Join(", ", steps.Where(step => step.TookUs >= 1000).Select(Describe))}{client}{trace}{more}";
        }

        private string Describe(TimelineStep step) => $"{step.Describe(NameOf)} {step.TookUs / 1000}{(step.To == 0 ? $" on {NameOf(step.Node)}" : "")}";

        private string NameOf(ushort id) => node.NameOf(new NodeId(id));
    }
}
