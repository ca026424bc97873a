using KvStore.Core.Node.Backup.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Backup.Requests;

/// <summary>The steps of a cut that go to the primary: Probe, Latch and Pin.</summary>
internal sealed class RoutedCut(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, CutRequest cut)
    : ConfirmedRequest(coordinator, context, FrameType.Cut, body, new PartitionId(cut.Partition))
{
    /// <summary>Release confirms the primary. A quorum before the latch would only prolong the others' pause.</summary>
    protected override ReadConsistency Consistency =>
        cut.Action == CutAction.Latch ? ReadConsistency.Local : ReadConsistency.Quorum;

    protected override void OnConfirmed()
    {
        var shard = Coordinator.ShardOf(Partition);
        var replica = shard.ReplicaOf(Partition);
        var refusal = !Coordinator.Exports.MakeRoom(Partition, isForIncrement: cut.Since > 0) ? "too many other snapshots are being saved"
            : cut.Action == CutAction.Pin ? null
            : replica.Latches.Pauses.RefusalAt(shard.NowNs);

        // Clients retry after Overloaded. They must not retry a latch, because other partitions are paused meanwhile.
        if (refusal is not null) EndWithError(cut.Action == CutAction.Latch ? KvError.ConditionFailed : KvError.Overloaded, refusal);
        else if (cut.Action == CutAction.Probe) Send(FrameType.CutReply, default(CutReply).Encode);
        else if (cut.Action == CutAction.Pin) Pin(null);
        else
        {
            var deadlineNs = shard.NowNs + Math.Min(cut.LimitMs * 1_000_000L, PauseBudget.MaxPauseNs);
            var latch = new Latch(null, deadlineNs) { IsCut = true, Granted = Pin, Refused = OnRefused };
            replica.Latches.Acquire(latch);
            replica.Raft.SendDeferred();
        }
    }

    private void OnRefused(WriteEnd end) => EndWithError(KvError.ConditionFailed, end.Verdict switch
    {
        WriteVerdict.Expired => $"pending writes were not applied within {cut.LimitMs} ms",
        WriteVerdict.Overloaded => "too many writes are waiting",
        _ => "the primary has changed",
    });

    private void Pin(Latch? latch)
    {
        try
        {
            var export = Coordinator.Exports.Pin(Partition, new LogIndex(cut.Since), cut.SinceLogTime);
            (export.Latch, export.IsWanted) = (latch, () => IsOpen);
            Coordinator.Exports.Add(export);
            var reply = new CutReply(
                Coordinator.ThisNode.Self.Value, export.Id, export.IsIncremental, (ulong)export.TimeMs, LogTime: export.Pinned.State.LogTime);
            Send(FrameType.CutReply, reply.Encode);
        }
        catch (Exception cause)
        {
            latch?.IsReleased = true;
            Fail(cause);
        }
    }
}
