using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Backup.Requests;

/// <summary>Ends the pause of a cut, and proves that the partition had no write beyond its pinned state.</summary>
/// <remarks>
/// This primary has logged none if the latch is still held. No other primary has if a quorum confirms the latch's term
/// afterwards. So the request is never retried, neither at another primary nor in a later term.
/// </remarks>
internal sealed class CutRelease(LocalReplica from, Latch latch, RequestContext request) : IBarrierCompletion
{
    private CutReply? _released;

    public static void Begin(Export? export, in RequestContext request)
    {
        // The first barrier waits for nothing. It leads to the shard's thread, which alone may read the latch.
        if (export?.Latch is { } latch) new CutRelease(export.From, latch, request).Await(ReadConsistency.Nearest);
        else Refuse(request, "the node has lost the pinned state");
    }

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        if (verdict != BarrierVerdict.Ready) Refuse(request, "a quorum did not confirm the primary");
        else if (from.Shard.ReplicaOf(partition).Raft.Term != latch.Term) Refuse(request, "the primary has changed");
        else if (_released is { } reply) request.Reply(FrameType.CutReply, reply.Encode);
        else if (latch.IsReleased) Refuse(request, "the pause has timed out, or a merge has ended it");
        else Release();
    }

    private static void Refuse(in RequestContext request, string reason) =>
        request.Reply(ErrorReply.Refusal(KvError.ConditionFailed, reason, isWrite: false));

    private void Release()
    {
        latch.IsReleased = true;
        var pauseNs = from.Shard.NowNs - from.Shard.ReplicaOf(from.Id).Latches.Pauses.BeganNs;
        _released = new CutReply { PauseUs = uint.CreateSaturating(pauseNs / 1_000) };
        Await(ReadConsistency.Quorum);
    }

    private void Await(ReadConsistency consistency)
    {
        var barrier = new ReadBarrier
        {
            Partition = from.Id,
            DeadlineNs = request.DeadlineNs,
            Completion = this,
            Consistency = consistency,
        };
        if (!from.Shard.TryPostRead(barrier)) Refuse(request, "too many requests are waiting on the primary");
    }
}
