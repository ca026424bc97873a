using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Rebuilds;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>
/// Makes the automatic changes of the topology. The leader of the topology's record acts, and the next leader continues.
/// Only clock jumps are reported by every node.
/// </summary>
internal sealed class TopologyController(Coordinator coordinator, HealthReporter health)
{
    private readonly RebuildController _rebuilds = new(coordinator.ThisNode, coordinator.Heartbeats, health);

    /// <summary>When the present hour of the trial of a newer release began.</summary>
    private long _hourBeganNs;

    /// <summary>The topology version for which the last hour was counted, and when. The next version takes a moment to arrive.</summary>
    private (ulong Version, long AtNs) _counted;

    /// <summary>
    /// The last report that the cluster took. It is not repeated: in a full list, the unconfirmed reports of several
    /// nodes would replace each other for ever.
    /// </summary>
    private volatile ClockJump? _reported;

    public void Register(NodeServices services) => services.Every(NodeServices.SecondNs, Tick, onlyIf: () => coordinator.Heartbeats.KnowsWhoIsDown);

    private void Tick()
    {
        var node = coordinator.ThisNode;
        if (_hourBeganNs == 0) _hourBeganNs = node.NowNs;
        var decides = coordinator.Heartbeats.LeaderHint(TopologyRecord.Partition) == node.Self;
        _rebuilds.Observe(decides);
        if (UnlistedJump() is { } jump) Submit(new ChangeRequest.ReportJump(jump));
        if (!decides)
        {
            _hourBeganNs = node.NowNs;
            return;
        }

        var topology = node.Topology;
        var view = health.View(topology);
        var rebuild = _rebuilds.Next(topology, view);
        var change = Change.Finish(topology, view) != topology ? new ChangeRequest.Finish() : rebuild ?? TrialOf(topology, view);
        if (change is not null) Submit(change);
    }

    private void Submit(ChangeRequest change) => coordinator.Submit(
        new ChangeTopology(change),
        new RequestContext
        {
            Sink = new OutcomeSink(this, change),
            Id = 0,
            DeadlineNs = coordinator.ThisNode.NowNs + (2 * RoutedChange.TimeoutNs),
        });

    /// <summary>Returns the oldest jump of the cluster time about which this node knows more than the topology.</summary>
    private ClockJump? UnlistedJump()
    {
        var node = coordinator.ThisNode;
        if (!node.Clock.IsAgreed) return null;
        for (; node.Clock.Unreported.TryPeek(out var seen); node.Clock.Unreported.TryDequeue(out _))
            if (IfNew(seen with { Witness = node.Self.Value }) is { } report && report != _reported) return report;

        // The clocks may have been set back while the nodes were down.
        var (logMs, nowMs) = ((long)coordinator.TimeMs, node.Clock.WallMs);
        var isLogAhead = nowMs > 0 && logMs - nowMs > Math.Max(ClockJump.ToleranceMs, node.Options.MaxClockSkewMs);
        return isLogAhead ? IfNew(new ClockJump(logMs, nowMs) { IsInferred = true }) : null;

        ClockJump? IfNew(ClockJump report) => node.Topology.Jumps is var listed && listed.With(report) != listed ? report : null;
    }

    /// <summary>An hour in which a member was away begins again.</summary>
    private ChangeRequest.CountTrial? TrialOf(Topology topology, ClusterView view)
    {
        var now = coordinator.ThisNode.NowNs;
        if (view.LevelOfAll(topology) is null) _hourBeganNs = now;
        if (topology.Version == _counted.Version && now - _counted.AtNs < 2 * RoutedChange.TimeoutNs) return null;
        if (!Upgrade.HasNews(topology, view, (now - _hourBeganNs) / 1_000_000, coordinator.ThisNode.Options.TrialHourMs)) return null;
        _hourBeganNs = now;
        _counted = (topology.Version, now);
        return new ChangeRequest.CountTrial();
    }

    /// <summary>Notes a lack of space, or a listed jump. Otherwise, the next tick finds what is left to do.</summary>
    private sealed class OutcomeSink(TopologyController owner, ChangeRequest change) : IReplySink
    {
        public void Reply(ulong requestId, in Answer answer)
        {
            if (answer.Type == FrameType.Error && answer.Error is { Code: KvError.DiskFull } error)
                owner._rebuilds.OnDiskFull(change, error.Message);
            if (answer.Type != FrameType.Error && change is ChangeRequest.ReportJump done) owner._reported = done.Jump;
        }
    }
}
