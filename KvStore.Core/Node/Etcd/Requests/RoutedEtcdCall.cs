using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.Replicas;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Admission;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.Requests;

/// <summary>Runs a <see cref="EtcdEvaluator"/> at the primary, and logs its writes. A call that writes is a computed write.</summary>
/// <remarks>
/// <list type="number">
/// <item>A read waits until a majority has confirmed the primary. A call that may write does not.</item>
/// <item>A call that may change keys takes a <see cref="Latch"/> on all that it names.</item>
/// <item>The function runs on the shard's thread if it needs only a few records that are in memory. Otherwise it runs again, on a worker.</item>
/// <item>Its batch enters the log as any strong write does, and the response follows when that is applied.</item>
/// </list>
/// The batch enters the log only in the term in which the function ran, so its commit confirms the primary. A call that
/// turns out to write nothing gets its confirmation afterwards, in the same term. A plain put reads nothing, and begins
/// at the last step. A serializable read needs no confirmation, and first tries the replica on the client's node.
/// </remarks>
internal sealed class RoutedEtcdCall(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, EtcdCall call, EtcdValidation check)
    : RoutedEntry(
        coordinator, context, check.MayWrite ? FrameType.EtcdWrite : FrameType.EtcdRead, body, coordinator.ThisNode.Topology.PartitionOf(EtcdKeys.Prefix)),
        IBarrierCompletion
{
    /// <summary>A call with more ranges is too much work for the shard's thread.</summary>
    private const int MaxRangesNow = 16;

    /// <summary>A call that has read more records begins again on a thread for long scans.</summary>
    private const int MaxShortScanRecords = 2_048;

    /// <summary>A larger response does not wait in memory for its confirmation. The call runs again after that.</summary>
    private const int MaxHeldBytes = 8 << 10;

    private CallInputs _inputs;
    private bool _isTryingReplica;
    private bool _needsConfirmation;

    /// <summary>Ends the call when its confirmation has come. Null if the function must run then.</summary>
    private Action? _heldAnswer;
    private bool _isLong;
    private CallResult? _result;

    /// <summary>The etcd revision of the state that the function has read.</summary>
    private long _revision;
    private bool _isHistoryConverted;

    public override RequestKind Kind => call.RequestCase switch
    {
        EtcdCall.RequestOneofCase.Put => RequestKind.Put,
        EtcdCall.RequestOneofCase.DeleteRange => RequestKind.Delete,
        EtcdCall.RequestOneofCase.Range => call.Range.RangeEnd.IsEmpty ? RequestKind.Get : RequestKind.Scan,
        _ => check.MayWrite ? RequestKind.Batch : RequestKind.MultiGet,
    };

    public override bool NeedsMajority => true;

    public override bool MayHaveLargeReply => base.MayHaveLargeReply && check.ReturnsRecords;

    public override bool MayServeWithoutLeader => check.IsSerializable && Coordinator.Reads.Holds(Partition);

    bool IBarrierCompletion.IsPointless => IsPointless;

    protected override bool IsObserved => call.RequestCase is not (EtcdCall.RequestOneofCase.LeaseKeepAlive or EtcdCall.RequestOneofCase.Status
        or EtcdCall.RequestOneofCase.Enable);

    protected override bool NeedsAuthor => call.LeaseGrant is not null || (check.MayWrite && Coordinator.ThisNode.Topology.Histories.HasOrdinary);

    private Shard Shard => Coordinator.ShardOf(Partition);

    public void Start()
    {
        _isTryingReplica = IsKept && !Forwarded && MayServeWithoutLeader;
        if (_isTryingReplica) ComputeAtReplica();
        else Coordinator.Route(this);
    }

    public override void ServeWithoutLeader()
    {
        _inputs = new CallInputs(Check);
        ComputeOnWorker(null);
    }

    public override void OnAnswered(in Answer answer, ErrorReply? error)
    {
        if (error is null && CallReply.RevisionOf(answer.Body) is > 0 and var revision)
            Coordinator.EtcdShown.Raise(revision, call.Compact?.Revision ?? 0);
        base.OnAnswered(answer, error);
    }

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        if (verdict == BarrierVerdict.NotPrimary) OnNotPrimary(leader);
        else if (verdict == BarrierVerdict.Expired) EndWithError(KvError.DeadlineExceeded, "a majority did not confirm the primary in time");
        else if (_heldAnswer is { } answer) answer();
        else ComputeAtPrimary(Shard.ReplicaOf(Partition));
    }

    public override void Complete(PendingWrite write, in WriteEnd end)
    {
        Release(write.Latch);
        if (end.Verdict != WriteVerdict.TooManyLeases)
        {
            base.Complete(write, end);
            return;
        }

        write.Release();
        var reason = $"kvd: there are {LeaseQuota.EtcdLeases} leases, which is the limit: revoke unused ones";
        RefuseWhenConfirmed(new EtcdException(GrpcCode.ResourceExhausted, reason), write.Latch);
    }

    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
    {
        if (EtcdEvaluator.WithoutState(call) is { } result) return TryLog(result, null);
        (_needsConfirmation, _heldAnswer) = (check.MayWrite, null);
        return shard.TryPostRead(new ReadBarrier
        {
            Partition = Partition,
            DeadlineNs = DeadlineNs,
            Completion = this,
            SkipsConfirmation = check.MayWrite || check.IsSerializable,
        });
    }

    protected override void OnApplied(in WriteEnd end) =>
        Respond(_result!, end.EtcdRevision > 0 ? end.EtcdRevision : _revision, end.Revision.Version.Index.Value);

    protected override void OnConditionFailed(in WriteEnd end)
    {
        if (end.Failure == OperationFailure.LeaseGone && _result!.IfLeaseIsGone is { } gone)
        {
            Respond(gone, _revision);
            return;
        }

        Refuse(end.Failure switch
        {
            OperationFailure.LeaseGone => EtcdException.LeaseNotFound,
            OperationFailure.LeaseExists => EtcdException.Of(GrpcCode.FailedPrecondition, "lease already exists"),
            OperationFailure.LeaseFull when !_isHistoryConverted => EtcdException.AwaitsConversion,
            OperationFailure.LeaseFull => new EtcdException(
                GrpcCode.ResourceExhausted, "kvd: the lease has no room for more keys: grant another lease"),
            _ => throw new InvalidOperationException($"the batch of an etcd call cannot fail with {end.Failure}"),
        });
    }

    private bool IsLate() => Coordinator.ThisNode.NowNs >= DeadlineNs || IsPointless;

    private void Check(long records)
    {
        if (IsLate()) throw EtcdException.TimedOut;
        if (records > MaxShortScanRecords && !_isLong) throw new LongScanException();
    }

    private void ComputeAtReplica()
    {
        _inputs = new CallInputs(Check) { Counts = Coordinator.RangeCounts };
        BegunNs = StartedNs;
        Compute(null, mayWait: false);
    }

    private void AskPrimary()
    {
        (_isTryingReplica, BegunNs) = (false, 0);
        Coordinator.Route(this);
    }

    private void ComputeAtPrimary(Replica replica)
    {
        var topology = Coordinator.ThisNode.Topology;
        _inputs = new CallInputs(
            Check, call.LeaseTimeToLive is { } lease ? replica.Leases.RemainingMs((ulong)lease.ID) : null, call.Status is null ? null : StatusOf(replica))
        {
            Counts = Coordinator.RangeCounts,
            TokenNamed = call.Prefixes.Count == 0 ? null : TokenNamed,
            FirstRevision = topology.Restore.FirstEtcdRevision,
        };
        if (!check.MayWrite || call.LeaseGrant is not null || call.LeaseKeepAlive is not null)
        {
            // This latch claims no key, and waits in no queue. It only binds the write to the term.
            var latch = check.MayWrite ? new Latch(KeySet.Empty, DeadlineNs) { Term = replica.Raft.Term } : null;
            Compute(latch, mayWait: false);
            return;
        }

        var written = check.Accesses.FindAll(access => access.Writes).ConvertAll(access => access.Keys);
        var namesKeys = written.Count > 0;
        var claim = new Latch(namesKeys ? new KeySet(written) : null, DeadlineNs)
        {
            Term = replica.Raft.Term,
            Reads = namesKeys ? new KeySet(check.Reads) : null,
            Granted = latch => Compute(latch, mayWait: false),
            Refused = end => Take(null, end),
        };
        var flow = namesKeys ? FlowOf(takesSpace: call.DeleteRange is null) : (WriteFlow?)null;
        Shard.Admission.Admit(new QueuedWrite(Partition, flow, BodyBytes, Shard.NowNs, DeadlineNs) { Latch = claim });
    }

    /// <summary>The leader is a node id here. The listener replaces it by a member id.</summary>
    private StatusResponse StatusOf(Replica replica) => new()
    {
        DbSize = replica.Store.EstimateBytes(),
        Leader = Coordinator.ThisNode.Self.Value,
        RaftIndex = replica.Raft.Commit.Value,
        RaftTerm = replica.Raft.Term.Value,
        RaftAppliedIndex = replica.Raft.Applied.Value,
    };

    protected override TimesRequest IdOf(in Answer answer) =>
        CallReply.IndexOf(answer.Body) is not 0 and var index ? TimesRequest.OfWrite(Partition.Value, index)
        : !check.MayWrite && check.Accesses is [var first, ..] ? TimesRequest.OfGet(Partition.Value, first.Keys.Start.Span)
        : default;

    private void ComputeOnWorker(Latch? latch)
    {
        var workers = _isLong ? Coordinator.ThisNode.LongScans : Coordinator.ThisNode.Scans;
        if (workers.TryPost(Client, 0, () => Compute(latch, mayWait: true), DeadlineNs)) return;
        Release(latch);
        EndWithError(KvError.Overloaded, Failure.DiskIsBusy);
    }

    private void Compute(Latch? latch, bool mayWait)
    {
        try
        {
            var isBehind = false;
            var result = mayWait || check.Accesses.Count <= MaxRangesNow ? Evaluate(mayWait, out isBehind) : null;
            if (result is null)
            {
                if (isBehind) AskPrimary();
                else ComputeOnWorker(latch);
                return;
            }

            if (result.Writes.Length == 0) RespondWhenConfirmed(result, latch);
            else if (TryLog(result, latch)) return;
            else EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
        }
        catch (Exception cause) when (_isTryingReplica && !IsLate()
            && cause is EtcdException or IOException or ReplicaGoneException)
        {
            // The replica may be corrupt or gone, or lack the revision that the call names.
            AskPrimary();
        }
        catch (EtcdException failure)
        {
            RefuseWhenConfirmed(failure, latch);
        }
        catch (Exception cause) when (cause is not ColdReadException)
        {
            Fail(cause);
        }

        Release(latch);
    }

    private void RespondWhenConfirmed(CallResult result, Latch? latch)
    {
        if (!_needsConfirmation) Respond(result, _revision);
        else if (result.Respond(new ResponseHeader()).CalculateSize() > MaxHeldBytes) Confirm(latch!, answer: null);
        else Confirm(latch!, () => Respond(result, _revision));
    }

    private void RefuseWhenConfirmed(EtcdException failure, Latch? latch)
    {
        if (_needsConfirmation && failure.Kind != EtcdFailure.TimedOut) Confirm(latch!, () => Refuse(failure));
        else Refuse(failure);
    }

    private void Confirm(Latch latch, Action? answer)
    {
        (_needsConfirmation, _heldAnswer) = (false, answer);
        var barrier = new ReadBarrier
        {
            Partition = Partition,
            DeadlineNs = DeadlineNs,
            Completion = this,
            ConfirmsTerm = latch.Term,
            Round = latch.Round,
        };
        if (!Shard.TryPostRead(barrier)) EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
    }

    /// <summary>Returns null if a worker must do it, or if the replica is behind what this node has shown.</summary>
    private CallResult? Evaluate(bool mayWait, out bool isBehind)
    {
        if (mayWait && IsLate()) throw EtcdException.TimedOut;
        if (mayWait && !CachedAttempt.IsRunning) AskForBlocks();
        using var view = Coordinator.Reads.PinBoth(Partition);
        var history = new EtcdHistoryView(view, mayWait);
        (_revision, _isHistoryConverted) = (history.Revision, history.IsAtLevel3);
        isBehind = _isTryingReplica && !Coordinator.EtcdShown.IsReachedBy(history) && !history.NeedsWorker;
        if (isBehind) return null;
        try
        {
            if (history.Revision == 0 && call.Enable is null) throw EtcdException.HistoryIsOff;
            var result = EtcdEvaluator.Run(call, history, _inputs);
            return history.NeedsWorker ? null : result;
        }
        catch (EtcdException) when (history.NeedsWorker)
        {
            return null;
        }
        catch (LongScanException)
        {
            _isLong = true;
            return null;
        }
    }

    private void AskForBlocks()
    {
        var store = Coordinator.Reads.StoreOf(Partition);
        var ahead = new ReadAhead { ReadsValues = check.ReturnsRecords, LimitRecords = call.Range?.Limit ?? 0 };
        foreach (var (keys, _) in check.Accesses)
        {
            if (keys.IsKey) ahead.AddKey(store, keys.Start);
            else if (!keys.IsEmpty) ahead.AddRange(store, keys.Start, keys.End);
        }

        ahead.Run();
    }

    private bool TryLog(CallResult result, Latch? latch)
    {
        _result = result;
        var (policies, owner) = (Coordinator.ThisNode.Topology.Histories.For(isManual: false), call.LeaseGrant is null ? null : Author?.TokenName);
        var hasHistory = !policies.IsEmpty && Array.Exists(
            result.Writes, operation => operation.Kind == WriteOperationView.DeleteRange || policies.Find(operation.Key.Span) is not null);
        var note = hasHistory ? KeyHistoryNote.At(Coordinator.ThisNode, Author).Encode() : [];

        // LeaseCalls has checked the prefixes. The entry needs only the name, to mark the keys that it attaches.
        var marksKeys = call.Token != "" && HasLeaseRights
            && Array.Exists(result.Writes, operation => operation is { Kind: WriteKind.Put, Lease: not 0 });
        var caller = marksKeys ? new LeaseCaller(call.Token, []).Encode() : [];
        var write = PendingWrite.Of(
            result.Writes, Partition, result.IsSystem, DeadlineNs, this, owner ?? "", note, caller);
        write.Latch = latch;
        return TryPost(Shard, write);
    }

    private void Release(Latch? latch)
    {
        if (latch is { IsReleased: false }) Shard.Post(ShardEvent.ForReplica(Partition, _ => latch.IsReleased = true));
    }

    /// <param name="index">That of the call's log entry, by which a trace finds its times.</param>
    private void Respond(CallResult result, long revision, ulong index = 0)
    {
        var term = Coordinator.Reads.Status(Partition)?.Read().Term.Value ?? 0;
        var reply = SpareBuffers.Rent();
        CallReply.Encode(reply, result.Respond(new ResponseHeader
        {
            ClusterId = call.ClusterId,
            MemberId = call.MemberId,
            Revision = Math.Max(revision, EtcdHistoryRow.FirstRevision),
            RaftTerm = term,
        }), result.Rest, index);
        Send(reply, KvError.None, result.Writes.Length > 0 ? Outcome.Applied : Outcome.None);
    }

    private void Refuse(EtcdException failure)
    {
        var reply = SpareBuffers.Rent();
        CallReply.Encode(reply, failure);
        Send(reply, failure.Error, Outcome.NotApplied);
    }

    private void Send(ByteBuffer reply, KvError error, Outcome outcome)
    {
        End(new Answer(check.MayWrite ? FrameType.EtcdWriteReply : FrameType.EtcdReadReply, reply.Written), error, outcome);
        SpareBuffers.Return(reply);
    }

    private sealed class LongScanException : Exception;
}
