using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A request that becomes one entry in the log of a partition.</summary>
internal abstract class RoutedEntry(Coordinator coordinator, in RequestContext context, FrameType type, ReadOnlySpan<byte> body, PartitionId partition)
    : RoutedRequest(coordinator, context, type, body, partition), IWriteCompletion
{
    /// <summary>Whether an entry that uses a lease names its caller.</summary>
    protected bool HasLeaseRights => Coordinator.ThisNode.Topology.IsSecured;

    private string NodeName => Coordinator.ThisNode.Member.Name;

    /// <summary>Called on the shard's thread, so a failure must not escape.</summary>
    public virtual void Complete(PendingWrite write, in WriteEnd end)
    {
        write.Release();
        (BegunNs, ConfirmedNs) = (write.LoggedNs, write.ConfirmedNs);
        try
        {
            Take(write, end);
        }
        catch (Exception cause)
        {
            Fail(cause);
        }
    }

    /// <summary>Creates a strong write of a system record, which completes this request.</summary>
    protected PendingWrite SystemWrite(WriteKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in WriteCondition condition) =>
        PendingWrite.Of([new WriteOperation(kind, key.ToArray(), value.ToArray(), Condition: condition)], Partition, isSystem: true, DeadlineNs, this);

    /// <summary>Queues a client's write at its shard. If the queue is full, it releases the write, and returns false.</summary>
    protected bool TryPost(Shard shard, PendingWrite write)
    {
        if (!write.IsRenewal && !write.IsSystem) write.Flow = FlowOf(WriteEntry.TakesSpace(write.Payload));
        if (shard.TryPostWrite(write)) return true;
        write.Release();
        return false;
    }

    protected WriteFlow FlowOf(bool takesSpace) => WriteFlow.Of(Client.Host, FlowAuthor, takesSpace);

    protected AccessToken? TokenNamed(string name) =>
        Coordinator.ThisNode.Topology.Tokens?.FirstOrDefault(token => token.Name == name);

    protected abstract void OnApplied(in WriteEnd end);

    /// <summary>The entry is in the log, and has no effect.</summary>
    protected abstract void OnConditionFailed(in WriteEnd end);

    /// <param name="write">Null if the request was refused before it had made one.</param>
    protected void Take(PendingWrite? write, in WriteEnd end)
    {
        switch (end.Verdict)
        {
            case WriteVerdict.Applied:
                OnApplied(end);
                break;
            case WriteVerdict.ConditionFailed:
                OnConditionFailed(end);
                break;
            case WriteVerdict.NotPrimary or WriteVerdict.Superseded:
                OnNotPrimary(end.Leader);
                break;
            case WriteVerdict.IdExpired:
                End(Failure.NoVerdict(KvError.IdExpired, "the idempotency id has expired: the cluster no longer knows whether an earlier attempt took effect",
                    hasEffect: true, Partition) with
                { CurrentRevision = end.Revision.ToWire() });
                break;
            case WriteVerdict.IdReused:
                End(Failure.Refusal(KvError.IdReused, "the idempotency id belongs to another request", hasEffect: true, Partition));
                break;
            case WriteVerdict.IdCancelled:
                End(Failure.Refusal(KvError.NotFound, "the write has had no effect, and never will", hasEffect: true, Partition));
                break;
            case WriteVerdict.IdTooLate:
                End(Failure.Refusal(KvError.IdReused, "an outcome query has cancelled the write with this idempotency id: it never took effect, and never will",
                    hasEffect: true, Partition) with
                { Advice = "send it with a new id" });
                break;
            case WriteVerdict.Overloaded when write is { IsDetached: true }:
                EndOverloaded(end.Cause!);
                break;
            case WriteVerdict.Overloaded:
                if (TryRepeatAfterOverload()) break;
                EndOverloaded(end.Cause!, leader: Coordinator.ThisNode.LeaderOf(Partition));
                break;
            case WriteVerdict.TooManyLeases:
                EndWithError(
                    KvError.TooLarge,
                    $"partition {Partition.Value} has {Limits.LeasesPerPartition} leases, which is its limit: attach several keys to "
                    + "one lease, give the leases different hash tags, or end unused ones with 'kvctl leases --revoke'");
                break;
            case WriteVerdict.TooManyIds:
                EndWithError(
                    KvError.Overloaded, "the partition's idempotency ids are at their limit: use an id that expires within two minutes");
                break;
            case WriteVerdict.ExpiryInHistory:
                EndWithError(KvError.InvalidRequest, Failure.ExpiryInHistory);
                break;
            case WriteVerdict.NoMajority:
                EndWithError(KvError.NoQuorum, "fewer than two of the partition's replicas can store writes");
                break;
            case WriteVerdict.ClocksDisagree:
                EndWithError(KvError.NoQuorum,
                    $"the clocks of the running nodes differ by over a day, so {NodeName} refuses writes with a time to live: "
                    + "set the wrong clock, or start another node");
                break;
            case WriteVerdict.TimeUnknown:
                EndWithError(KvError.NoQuorum,
                    $"{NodeName} has not reached its peers since it started, so it cannot trust its clock, and refuses writes with a time to live");
                break;
            case WriteVerdict.DiskFull:
                EndWithError(KvError.DiskFull, write is { IsDetached: true } ? $"the disk of {NodeName} is full" : "the primary's disk is full");
                break;
            case WriteVerdict.Corrupt:
                EndWithError(KvError.Internal, write!.Records!.Corruption!.Message);
                break;
            case WriteVerdict.ShuttingDown:
                EndWithError(KvError.ShuttingDown, "the primary is stopping");
                break;
            case WriteVerdict.Expired:
                EndWithError(KvError.DeadlineExceeded, "the deadline passed before the write was begun");
                break;
            case WriteVerdict.TakenOver:
                OnLost(KvError.Unavailable, "another node took over from the primary before it could confirm the write");
                break;
            case WriteVerdict.Unknown when Coordinator.IsLeaving:
                OnLost(KvError.ShuttingDown, "the node stopped after logging the write, before a majority confirmed it");
                break;
            case WriteVerdict.Unknown when Coordinator.ThisNode.NowNs < DeadlineNs:
                OnLost(KvError.DeadlineExceeded, "the primary logged the write, but lost the partition before it could confirm the write");
                break;
            case WriteVerdict.Unknown when write is { Fast: true }:
                OnLost(KvError.DeadlineExceeded, $"the disk of {NodeName} did not sync the write in time");
                break;
            default:
                OnLost(KvError.DeadlineExceeded, "the primary logged the write, but no majority confirmed it in time");
                break;
        }
    }
}
