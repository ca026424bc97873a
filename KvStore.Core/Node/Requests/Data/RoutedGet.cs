using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// A get of one key, or of one <see cref="KeyGroup"/>, that this node could not answer at once: the leader must,
/// or a replica that has reached the revision that the get names.
/// </summary>
internal sealed class RoutedGet : RoutedRequest, IBarrierCompletion, IReplySink
{
    /// <summary>More than the number of reader threads. No read takes more than this fraction of the client's memory, so that all of them fit.</summary>
    private const int MaxAtOnce = 64;

    private const long ShortestPauseNs = 10_000_000;

    private readonly byte[] _key;
    private readonly WireRevision _atLeast;
    private readonly ReadConsistency _consistency;
    private readonly bool _sizesOnly;

    /// <summary>The body of a get of several keys. Null for one key.</summary>
    private readonly byte[]? _group;

    private volatile bool _hasMetCorruption;
    private long? _firstUnavailableNs;

    public RoutedGet(Coordinator coordinator, in RequestContext context, PartitionId partition, in GetRequestView view)
        : base(coordinator, context, FrameType.Get, view.Encoded, partition)
    {
        var key = view.First;
        _key = key.Key.ToArray();
        _atLeast = key.AtLeast;
        _consistency = view.Consistency;
        _sizesOnly = view.SizesOnly;
        if (view.Count > 1) _group = view.Encoded.ToArray();
    }

    /// <summary>Whether a look into memory has missed the key, so that a second one is not worth a thread hop.</summary>
    public bool IsCold { get; set; }

    public override RequestKind Kind => _group is null ? RequestKind.Get : RequestKind.MultiGet;

    public override bool NeedsMajority => _consistency == ReadConsistency.Quorum;

    public override KvError WithoutMajority => _consistency.MayBeStale() ? KvError.Unavailable : KvError.NoQuorum;

    public override bool MayServeWithoutLeader => _consistency.MayBeStale()
        && (Coordinator.Reads.Holds(Partition)
            ? Coordinator.Reads.CanAnswer(ReadConsistency.Nearest, Partition, _atLeast)
            : !Coordinator.Reads.NearestHolder(Partition).IsNone);

    /// <summary>The leader is healthy, and waits for an entry that may never come.</summary>
    public override string WhyLate => _atLeast.IsNone || NeedsMajority ? base.WhyLate : $"no replica is known to have reached {_atLeast.VersionText} in time";

    /// <summary>If any replica has reached the requested revision, the leader has.</summary>
    public static NodeId TargetOf(Coordinator coordinator, PartitionId partition, ReadConsistency consistency, in WireRevision atLeast) =>
        consistency == ReadConsistency.Nearest && atLeast.IsNone ? coordinator.Reads.NearestHolder(partition) : coordinator.Heartbeats.LeaderHint(partition);

    public override NodeId TargetOf(Heartbeats heartbeats) =>
        _hasMetCorruption ? heartbeats.LeaderHint(Partition) : TargetOf(Coordinator, Partition, _consistency, _atLeast);

    /// <summary>Any live replica answers, and says so: here, or on another node.</summary>
    public override void ServeWithoutLeader()
    {
        if (Coordinator.Reads.Holds(Partition))
        {
            AnswerHere(Partition, ReadConsistency.Nearest);
            return;
        }

        using var rental = SpareBuffers.Rent(out var body);
        if (_group is null) GetRequest.Encode(body, ReadConsistency.Nearest, _key, _atLeast, _sizesOnly);
        else GetRequest.Encode(body, ReadConsistency.Nearest, GetRequestView.Decode(_group));
        var context = new RequestContext { Sink = this, Id = 0, DeadlineNs = DeadlineNs, Client = Client };
        Coordinator.Route(
            new RequestToNode(Coordinator, context, FrameType.Get, body.Written, Coordinator.Reads.NearestHolder(Partition), isReplaceable: true));
    }

    /// <summary>Reads the key on a worker.</summary>
    /// <param name="isLarge">The value may take all of the client's memory, so it is read while no other large one is.</param>
    public void AnswerFromDisk(PartitionId partition, ReadConsistency consistency, bool isLarge = false)
    {
        if (!IsKept)
        {
            EndWithError(KvError.Overloaded, Failure.TooMuchWaits);
            return;
        }

        var node = Coordinator.ThisNode;
        var reads = isLarge ? node.LargeReads : IsCold ? node.ClientReads.Cold : node.ClientReads;
        var isPosted = reads.TryPost(Client, (_group ?? _key).Length, () =>
        {
            BegunNs = Coordinator.ThisNode.NowNs;
            if (IsPointless) GiveUp();
            else if (BegunNs >= DeadlineNs) EndWithError(KvError.DeadlineExceeded, Failure.DiskReadTimedOut);
            else if (isLarge && !HeapLimit.AdmitsClient(Limits.ValueBytes)) EndWithError(KvError.Overloaded, Failure.TooMuchWaits);
            else if (!TryReply(partition, consistency, isLarge ? CapacityBytes : CapacityBytes / MaxAtOnce))
            {
                if (isLarge) AwaitCapacity(0, () => AnswerFromDisk(partition, consistency, isLarge: true));
                else AnswerFromDisk(partition, consistency, isLarge: true);
            }
        }, DeadlineNs);
        if (!isPosted) EndWithError(KvError.Overloaded, Failure.DiskIsBusy);
    }

    /// <summary>The leader does not know how much memory is free here. If there is too little, it is asked again.</summary>
    public override void OnAnswered(in Answer answer, ErrorReply? error)
    {
        var bytes = answer.Body.Length;
        if (bytes > NodeContext.MaxBytesNow && FreesCapacity && bytes > CapacityBytes) AwaitCapacity(bytes, () => Coordinator.Route(this));
        else base.OnAnswered(answer, error);
    }

    /// <summary>Another replica has answered for the leader. If it has not reached the revision, the request waits for the leader again.</summary>
    public void Reply(ulong requestId, in Answer answer)
    {
        var error = answer.Type == FrameType.Error ? answer.Error.Code : KvError.None;
        if (error == KvError.NotLeader || MayAskAnotherReplica(error)) Coordinator.Park(this);
        else End(answer, error, Outcome.None);
    }

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        ConfirmedNs = Coordinator.ThisNode.NowNs;
        if (verdict == BarrierVerdict.Ready) AnswerHere(partition, _consistency);
        else if (verdict == BarrierVerdict.NotPrimary) OnNotPrimary(leader);
        else if (IsPointless) GiveUp();
        else if (Coordinator.ThisNode.NowNs < DeadlineNs && MayServeWithoutLeader) ServeWithoutLeader();
        else EndWithError(KvError.DeadlineExceeded, _atLeast.IsNone || NeedsMajority ? "a majority did not confirm the primary in time" : WhyLate);
    }

    protected override TimesRequest IdOf(in Answer answer) => TimesRequest.OfGet(Partition.Value, _key);

    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body) => shard.TryPostRead(new ReadBarrier
    {
        Partition = Partition,
        DeadlineNs = MayServeWithoutLeader ? Math.Min(DeadlineNs, Coordinator.TimeoutEndsNs) : DeadlineNs,
        Completion = this,
        Consistency = _consistency,
        AtLeast = NeedsMajority ? default : _atLeast.FromWire().Version,
    });

    /// <summary>
    /// This may be the shard's thread, which must not wait for a slow disk, nor copy a large value. A later read shows at least what was confirmed.
    /// </summary>
    private void AnswerHere(PartitionId partition, ReadConsistency consistency)
    {
        if (!TryReply(partition, consistency)) AnswerFromDisk(partition, consistency);
    }

    /// <summary>Waits until the client has read other replies. The backoff grows with the time that the request has waited.</summary>
    /// <param name="bytes">The size of the reply, as far as it is known.</param>
    /// <param name="next">Runs when that much memory is free.</param>
    private void AwaitCapacity(int bytes, Action next)
    {
        var now = Coordinator.ThisNode.NowNs;
        var pauseNs = Math.Max(ShortestPauseNs, (now - StartedNs) / 8);
        if (IsPointless) GiveUp();
        else if (Coordinator.IsLeaving) EndWithError(KvError.ShuttingDown, Failure.IsStopping);
        else if (!FreesCapacity || now + pauseNs >= DeadlineNs) EndWithError(KvError.Overloaded, Failure.AnswersWait);
        else Coordinator.ThisNode.Scheduler.PostAfter(pauseNs, new WorkItem(() =>
        {
            if (CapacityBytes >= bytes) next();
            else AwaitCapacity(bytes, next);
        }));
    }

    /// <summary>The chosen replica may have failed together with the leader. This node notices that within moments.</summary>
    private bool MayAskAnotherReplica(KvError error) =>
        error == KvError.Unavailable && !Coordinator.HasWaitedLong(_firstUnavailableNs ??= Coordinator.ThisNode.NowNs);

    /// <summary>Retries after a backoff that grows with the time that the request has waited.</summary>
    private void RetryLater()
    {
        var now = Coordinator.ThisNode.NowNs;
        DueNs = Math.Min(DeadlineNs, now + ((now - StartedNs) / 8));
        Coordinator.Park(this);
    }

    /// <summary>False if the value is larger than allowed, or if only the disk can tell, and it may not be asked.</summary>
    /// <param name="maxBytes">Null: the disk may not be asked, and a large value is not copied.</param>
    private bool TryReply(PartitionId partition, ReadConsistency consistency, int? maxBytes = null)
    {
        if (_group is not null && maxBytes is null) return false;
        using var rental = SpareBuffers.Rent(out var buffer);
        var answered = true;
        try
        {
            var end = ReadEnd.Answered;
            if (_group is not null)
                end = new MultiKeyRead(Coordinator, consistency, CapacityBytes).Run(buffer, GetRequestView.Decode(_group), _ => true);
            else if (maxBytes is { } most) end = Coordinator.Reads.Get(buffer, partition, _key, consistency, _atLeast, _sizesOnly, most);
            else
            {
                answered = Coordinator.Reads.TryGetFromMemory(
                    buffer, partition, _key, consistency, _atLeast, _sizesOnly, out var largeBytes);
                IsCold = largeBytes == 0;
            }

            if (maxBytes is not null && Coordinator.IsStopping) EndWithError(KvError.ShuttingDown, Failure.IsStopping);
            else if (end == ReadEnd.NotReached) RetryLater(); // The write is on its way from the node that took it. Most come soon, and some never do.
            else if (end == ReadEnd.DoesNotFit) answered = false;
            else if (answered) End(new Answer(FrameType.GetReply, buffer.Written), KvError.None, Outcome.None);
        }
        catch (CorruptionException) when (!Coordinator.HasWaitedLong(StartedNs))
        {
            // A healthy replica takes over from a corrupt leader within moments, and then replaces the corrupt one.
            _hasMetCorruption = true;
            Coordinator.Park(this);
        }
        catch (ReplicaGoneException)
        {
            // The replica has moved to another node.
            OnNotPrimary(leader: default);
        }
        catch (Exception cause) when (cause is not ColdReadException)
        {
            EndWithError(Failure.Of(cause, Coordinator.ThisNode.Log));
        }

        return answered;
    }
}
