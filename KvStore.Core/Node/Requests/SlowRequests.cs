using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Tracing;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>
/// Writes a line into the log for each request that took long, at most ten a second. It says where the time went, and nothing of keys. Any thread.
/// </summary>
internal sealed class SlowRequests(Coordinator coordinator)
{
    private const int MaxPerSecond = 10;
    private const long SecondNs = 1_000_000_000;

    /// <summary>How long the log line waits for the times of the other nodes.</summary>
    private const long TimeoutNs = SecondNs;

    private readonly long _slowNs = coordinator.ThisNode.Options.SlowRequestMs is > 0 and var ms ? ms * 1_000_000L : long.MaxValue;
    private readonly Lock _gate = new();
    private long _secondEndsNs;
    private int _told;
    private int _untold;

    /// <summary>Logs a client's completed request if it was slow.</summary>
    public void LookAt(RoutedRequest request, in RequestTimes times, KvError error)
    {
        if (times.AnsweredNs - times.ArrivedNs <= _slowNs || !MayLog(times.AnsweredNs, out var suppressed)) return;
        var line = new Line(coordinator.ThisNode, request.Kind, request.NeedsMajority, request.Partition, times, error, suppressed);
        if (times.Id.Number == 0) line.Write([]);
        else coordinator.Submit(new TraceRequest(times.Id), new RequestContext { Sink = line, Id = 1, DeadlineNs = times.AnsweredNs + TimeoutNs });
    }

    /// <param name="suppressed">How many were left out since the last line.</param>
    private bool MayLog(long nowNs, out int suppressed)
    {
        lock (_gate)
        {
            if (nowNs >= _secondEndsNs) (_secondEndsNs, _told) = (nowNs + SecondNs, 0);
            suppressed = _untold;
            if (_told == MaxPerSecond)
            {
                _untold++;
                return false;
            }

            _told++;
            _untold = 0;
            return true;
        }
    }

    /// <summary>Waits for the times of the other nodes.</summary>
    private sealed class Line(NodeContext node, RequestKind kind, bool isMajority, PartitionId partition, RequestTimes own, KvError error, int suppressed)
        : IReplySink
    {
        public void Reply(ulong requestId, in Answer answer) =>
            Write(answer.TryRead(FrameType.TimesReply, TimesReply.Decode, out var reply) ? reply.Nodes : []);

        public void Write(IReadOnlyList<NodeTimes> nodes)
        {
            var seen = own.Seen(node.Self, node.NowNs);
            if (nodes.Count == 0) nodes = [seen];
            var isWrite = kind is RequestKind.Put or RequestKind.Delete or RequestKind.Batch;
            var mode = isWrite ? isMajority ? "strong " : "fast " : isMajority ? "quorum " : "";
            var failure = error == KvError.None ? "" : $", {error.Name()}";
            var more = suppressed == 0 ? "" : $" ({suppressed} more were slow since the last such line)";
            var steps = Timeline.Of(isWrite, nodes, seen.Arrived).Where(step => step.TookUs >= 1000).Select(Describe);
            node.Log.Info(
                $"slow: {mode}{kind.ToString().ToLowerInvariant()}, partition {partition.Value}, {(own.AnsweredNs - own.ArrivedNs) / 1_000_000} ms{failure}: "
                + $"{string.Join(", ", steps)}{more}");
        }

        private string Describe(TimelineStep step) => $"{step.Describe(NameOf)} {step.TookUs / 1000}{(step.To == 0 ? $" on {NameOf(step.Node)}" : "")}";

        private string NameOf(ushort id) => node.NameOf(new NodeId(id));
    }
}
