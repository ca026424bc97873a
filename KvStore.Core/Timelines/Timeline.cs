using KvStore.Protocol.Messages;

namespace KvStore.Core.Timelines;

/// <summary>Derives the steps of a request from the times that each node reports. All times count backwards, so the greater one is the earlier.</summary>
internal sealed class Timeline
{
    private readonly List<TimelineStep> _steps = [];
    private readonly NodeTimes _asked;

    /// <summary>Where the last step ended.</summary>
    private uint _at;

    private Timeline(in NodeTimes asked) => (_asked, _at) = (asked, asked.Arrived);

    /// <summary>Returns the steps in the order in which they began. Empty if no node remembers the request.</summary>
    /// <param name="isWrite">Whether the request was a write.</param>
    /// <param name="all">The times that the nodes report.</param>
    /// <param name="sinceUs">How long before that the request was sent. Of gets, nodes may remember only an earlier one of the same key.</param>
    public static IReadOnlyList<TimelineStep> Of(bool isWrite, IReadOnlyList<NodeTimes> all, long sinceUs)
    {
        var nodes = all.Where(node => isWrite || node.Answered <= sinceUs).ToList();
        var doer = nodes.FirstOrDefault(node => node is { Arrived: > 0, PassedTo: 0 });
        var asked = nodes.FirstOrDefault(node => node is { Arrived: > 0, PassedTo: > 0 }, doer);
        var timeline = new Timeline(asked);
        if (asked.Routed > 0) timeline.Until(asked.Routed, StepKind.Search, asked.Node);
        if (asked is { Routed: 0, Begun: 0, Confirmed: 0 }) timeline.Until(asked.Answered, StepKind.Search, asked.Node);
        else if (doer.Node == 0) timeline.Until(asked.Answered, StepKind.Elsewhere, asked.Node, to: asked.PassedTo);
        else
        {
            if (doer.Node != asked.Node) timeline.Until(doer.Arrived, StepKind.Way, asked.Node, to: doer.Node);
            if (isWrite) timeline.AddWrite(doer, AwaitedDisks(doer, nodes));
            else timeline.AddGet(doer);
            if (doer.Node != asked.Node) timeline.Until(asked.Answered, StepKind.Way, doer.Node, to: asked.Node);
        }

        return [.. timeline._steps.OrderBy(step => step.AtUs)];
    }

    /// <summary>Returns the nodes whose syncs a write has waited for. A majority need not include the primary.</summary>
    private static List<NodeTimes> AwaitedDisks(NodeTimes primary, List<NodeTimes> nodes)
    {
        if (primary.Confirmed == 0) return [primary];
        var followers = nodes.Where(node => node.Node != primary.Node && node.Synced > 0).OrderByDescending(node => node.Synced).ToList();
        var isOvertaken = followers.Count > 1 && primary.Synced < Math.Min(primary.Confirmed, followers[1].Synced);
        return isOvertaken ? followers[..2] : [primary, .. followers.Take(1)];
    }

    /// <param name="primary">The node that ordered the write.</param>
    /// <param name="disks">The nodes that synced it in parallel.</param>
    private void AddWrite(in NodeTimes primary, List<NodeTimes> disks)
    {
        var awaitsOwnSync = disks[0].Node == primary.Node && primary.Synced > 0;
        if (primary.Begun > 0) Until(awaitsOwnSync ? Math.Min(primary.Begun, primary.Gathered) : primary.Begun, StepKind.Queue, primary.Node);
        var begun = _at;
        foreach (var disk in disks.Where(disk => disk.Synced > 0))
        {
            var synced = _at;
            _at = begun;
            if (disk.Node != primary.Node) Until(disk.Gathered, StepKind.Way, primary.Node, to: disk.Node);
            Until(disk.Synced, StepKind.Fsync, disk.Node, records: disk.Records);
            _at = Math.Min(_at, synced);
        }

        if (primary.Confirmed > 0) Until(primary.Confirmed, StepKind.Confirmation, primary.Node);
        var isUnconfirmed = primary is { Synced: 0, Confirmed: 0 };
        Until(primary.Answered, primary.Begun == 0 ? StepKind.Queue : isUnconfirmed ? StepKind.Confirmation : StepKind.Answer, primary.Node);
    }

    private void AddGet(in NodeTimes node)
    {
        if (node.Confirmed > 0) Until(node.Confirmed, StepKind.Confirmation, node.Node);
        if (node.Begun > 0) Until(node.Begun, StepKind.Queue, node.Node);
        Until(node.Answered, node.Begun > 0 ? StepKind.Read : StepKind.Answer, node.Node);
    }

    /// <summary>
    /// Adds a step that began when the last one ended. The times of other nodes are exact to half a round trip, so one may seem to lie before that, or after
    /// the request.
    /// </summary>
    private void Until(uint end, StepKind kind, ushort node, ushort to = 0, uint records = 0)
    {
        end = Math.Clamp(end, Math.Min(_asked.Answered, _at), _at);
        if (end < _at) _steps.Add(new TimelineStep(kind, node, _asked.Arrived - _at, _at - end) { To = to, Records = records });
        _at = end;
    }
}
