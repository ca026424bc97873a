using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>
/// A change of the topology. The leader of the topology's record computes the next version, and writes it with a compare-and-swap. If another change came
/// first, it starts again from that one. It reads the record behind a read barrier, because "nothing to change" and refusals involve no write that would show
/// that another node leads.
/// </summary>
internal sealed class RoutedChange(Coordinator coordinator, in RequestContext context, ChangeRequest change, ReadOnlySpan<byte> body)
    : RoutedEntry(coordinator, context, FrameType.ChangeTopology, body, TopologyRecord.Partition), IBarrierCompletion
{
    /// <summary>How long a change waits for leaders, for reports, and for members that do not act on the last one yet: their disks may be full.</summary>
    public const long TimeoutNs = 2_000_000_000;

    private const long LookAgainNs = 20_000_000;

    private readonly int _bytes = body.Length;
    private Shard? _shard;
    private ChangeReply? _reply;

    public override RequestKind Kind => RequestKind.Put;

    public override bool NeedsMajority => true;

    protected override bool IsObserved => false;

    /// <summary>Errors name no partition, because that of the topology's record means nothing to an operator.</summary>
    protected override PartitionId? Concerns => null;

    /// <summary>Placing thousands of partitions takes a while, and the record may be on the disk.</summary>
    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        if (verdict == BarrierVerdict.NotPrimary) OnNotPrimary(leader);
        else if (verdict == BarrierVerdict.Expired) EndWithError(KvError.DeadlineExceeded, "a majority did not confirm the primary in time");
        else if (!Coordinator.ThisNode.Changes.TryPost(partition, _bytes, () => Run(_shard!)))
            EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
    }

    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
    {
        _shard = shard;
        return shard.TryPostRead(new ReadBarrier { Partition = Partition, DeadlineNs = DeadlineNs, Completion = this });
    }

    protected override void OnApplied(in WriteEnd end) => Reply(_reply!);

    protected override void OnConditionFailed(in WriteEnd end) => Coordinator.Route(this);

    private void Run(Shard shard)
    {
        try
        {
            RunNow(shard);
        }
        catch (ChangeRefusedException refused)
        {
            EndWithError(refused.Code, refused.Message);
        }
        catch (Exception trouble)
        {
            EndWithError(Failure.Of(trouble, Coordinator.ThisNode.Log));
        }
    }

    private void RunNow(Shard shard)
    {
        if (Coordinator.Reads.StoreOf(Partition) is not { } store)
        {
            OnNotPrimary(leader: default);
            return;
        }

        // After a forced recovery, the nodes have a newer topology than the record.
        var (topology, revision) = TopologyRecord.Read(store) ?? (Coordinator.ThisNode.Topology, Revision.None);
        if (topology.Version < Coordinator.ThisNode.Topology.Version) topology = Coordinator.ThisNode.Topology;

        // This comes before the view, which must contain a report that arrives in between.
        var awaitsReport = Coordinator.Health.AwaitsReport;

        // Only a leader is sure to know the newest voters. So a member may rejoin only when other nodes lead its partitions.
        var view = Coordinator.Health.View(topology, gone: (change as ChangeRequest.Replace)?.By.Address);
        if ((awaitsReport || !view.IsCurrent || view.WithoutPrimary.Count > 0) && Coordinator.ThisNode.NowNs - StartedNs < TimeoutNs)
        {
            Coordinator.ThisNode.Scheduler.PostAfter(LookAgainNs, new WorkItem(() => Coordinator.Route(this)));
            return;
        }

        var result = Change.Apply(topology, change, view);
        _reply = result.Reply(topology, view, Coordinator.ThisNode.Options.MoveRate);
        if (result.Operation is not null || change is ChangeRequest.Rebalance or ChangeRequest.Rearrange)
        {
            var placed = DescribeTopology.Of(result.Topology, _ => default, node => view.IsUp(node) ? Liveness.Up : Liveness.Down);
            _reply = _reply with { Topology = placed };
        }

        if (change.IsPlan || result.Topology == topology) Reply(_reply);
        else if (!shard.TryPostWrite(WriteOf(result.Topology, revision))) EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
    }

    private PendingWrite WriteOf(Topology topology, Revision before)
    {
        var condition = new WriteCondition(before.IsNone ? ConditionKind.IfAbsent : ConditionKind.IfRevision, before.ToWire());
        return SystemWrite(WriteKind.Put, TopologyRecord.Key, topology.Encode(), condition);
    }

    private void Reply(ChangeReply reply)
    {
        using var rental = SpareBuffers.Rent(out var buffer);
        reply.Encode(buffer);
        End(new Answer(FrameType.ChangeTopologyReply, buffer.Written), KvError.None, Outcome.Applied);
    }
}
