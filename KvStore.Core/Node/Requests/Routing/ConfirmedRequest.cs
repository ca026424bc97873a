using System.Buffers;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A request that the leader of a partition answers as soon as a majority has confirmed that it still is the leader.</summary>
internal abstract class ConfirmedRequest(Coordinator coordinator, in RequestContext context, FrameType type, ReadOnlySpan<byte> body, PartitionId partition)
    : RoutedRequest(coordinator, context, type, body, partition), IBarrierCompletion
{
    public override RequestKind Kind => RequestKind.Scan;

    public override bool NeedsMajority => true;

    protected override bool IsObserved => false;

    protected virtual ReadConsistency Consistency => ReadConsistency.Quorum;

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        if (verdict == BarrierVerdict.Ready) OnConfirmed();
        else if (verdict == BarrierVerdict.NotPrimary) OnNotPrimary(leader);
        else EndWithError(KvError.DeadlineExceeded, "a majority did not confirm the primary in time");
    }

    /// <summary>Runs on the shard's thread, which must not wait for the disk.</summary>
    protected abstract void OnConfirmed();

    /// <summary>Runs a read on a worker. The request ends here if the read is refused, is late, or fails.</summary>
    protected void ReadOnWorker(Action read)
    {
        if (!Coordinator.ThisNode.Scans.TryPost(Client, 0, Run, DeadlineNs))
            EndWithError(KvError.Overloaded, Failure.DiskIsBusy);

        void Run()
        {
            try
            {
                if (Coordinator.ThisNode.NowNs < DeadlineNs) read();
                else EndWithError(KvError.DeadlineExceeded, Failure.DiskReadTimedOut);
            }
            catch (Exception cause) when (cause is not ColdReadException)
            {
                Fail(cause);
            }
        }
    }

    protected void Send(FrameType replyType, Action<IBufferWriter<byte>> encode)
    {
        using var rental = SpareBuffers.Rent(out var reply);
        encode(reply);
        End(new Answer(replyType, reply.Written), KvError.None, Outcome.None);
    }

    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body) =>
        shard.TryPostRead(new ReadBarrier { Partition = Partition, DeadlineNs = DeadlineNs, Completion = this, Consistency = Consistency });
}
