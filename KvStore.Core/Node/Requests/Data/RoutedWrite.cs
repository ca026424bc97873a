using System.Buffers.Binary;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>A write of one partition: becomes one log entry at the leader.</summary>
internal sealed class RoutedWrite(Coordinator coordinator, in RequestContext context, PartitionId partition, in WriteRequestView view)
    : RoutedEntry(coordinator, context, FrameType.Write, view.Encoded, partition)
{
    private const int ShownKeyBytes = 200;

    private readonly WriteMode _mode = view.Mode;
    private readonly int _operations = view.Count;
    private readonly bool _isRenewal = IsRenewal(view);
    private readonly bool _hasHistory = HasHistory(coordinator, view, context.Author);
    private readonly bool _hasGrant = HasGrant(view);
    private readonly bool _usesLease = UsesLease(view);
    private bool _isDetached;

    public override RequestKind Kind { get; } = view.Count > 1 ? RequestKind.Batch : view.First.Kind == WriteKind.Delete ? RequestKind.Delete : RequestKind.Put;

    public override bool NeedsMajority => _mode == WriteMode.Strong;

    public override bool HasId { get; } = view.RequestId.Length > 0;

    /// <summary>The primary holds a renewal on purpose, so its latency would make a healthy cluster look slow in the log and the metrics.</summary>
    protected override bool IsObserved => !_isRenewal;

    protected override bool NeedsAuthor => _usesLease || _hasHistory;

    /// <summary>
    /// The write waits a second if other nodes still reach a majority. They may name a leader soon, and a detached write would stay here until the network
    /// partition heals.
    /// </summary>
    public override bool MayServeWithoutLeader => WillServeWithoutLeader && Coordinator.IsCutOff(Partition)
        && (Forwarded || !Coordinator.MayHavePrimarySoon(Partition) || Coordinator.HasWaitedLong(StartedNs));

    public override bool WillServeWithoutLeader =>
        _mode == WriteMode.Fast && (Forwarded ? Coordinator.Reads.Holds(Partition) : !Coordinator.Reads.NearestHolder(Partition).IsNone);

    /// <summary>
    /// The replica here takes the write, to be merged when there is a leader again. If there is no replica here, the write goes to a node that has one.
    /// </summary>
    public override void ServeWithoutLeader()
    {
        if (Coordinator.IsLockedOut)
        {
            EndWithError(KvError.Unavailable, Explanation.LockedOut);
            return;
        }

        if (!Coordinator.Reads.Holds(Partition))
        {
            Coordinator.PassTo(Coordinator.Reads.NearestHolder(Partition), this);
            return;
        }

        _isDetached = true;
        if (!TryRunHere(Coordinator.ShardOf(Partition))) EndWithError(KvError.Overloaded, "too many requests are waiting on this node");
        _isDetached = false;
    }

    protected override TimesRequest IdOf(in Answer answer) => TimesRequest.OfWrite(Partition.Value, WriteReply.FirstIndex(answer.Body));

    protected override void OnConditionFailed(in WriteEnd end)
    {
        var (code, message) = end.Failure switch
        {
            OperationFailure.LeaseGone => (KvError.LeaseGone, "the lease has expired or was revoked, or it lies in another partition or has another name"),
            OperationFailure.LeaseDenied => (KvError.Unauthorized,
                "permission denied: the token may not write one of the keys of this lease. "
                + "Grant another lease, or give the token the right with 'sudo kvctl token update --add-prefix'"),
            OperationFailure.LockHeld => (KvError.InvalidRequest,
                $"{KeyAt(end.FailedAt) ?? "the key"} is a lock that is held"),
            OperationFailure.Evicted => (KvError.ConditionFailed, "the lock was evicted"),
            OperationFailure.LeaseExists => (KvError.ConditionFailed, "a lease with this id exists"),
            OperationFailure.LeaseFull => (KvError.TooLarge,
                $"a lease has at most {Limits.LeaseKeys} keys, of {Limits.LeaseKeyBytes} bytes together: grant another lease"),
            OperationFailure.NotANumber => (KvError.NotANumber, "the value is not a decimal 64-bit integer"),
            OperationFailure.ExpiryInHistory => (KvError.InvalidRequest, Failure.ExpiryInHistory),
            OperationFailure.Overflow => (KvError.NotANumber, "the sum would overflow a 64-bit integer"),
            OperationFailure.BelowMin => (KvError.ConditionFailed, "the sum would be below the min"),
            OperationFailure.AboveMax => (KvError.ConditionFailed, "the sum would be above the max"),
            OperationFailure.Absent => (KvError.NotFound, $"{KeyAt(end.FailedAt) ?? "the key"} does not exist"),
            OperationFailure.Leased => (KvError.ConditionFailed,
                $"{KeyAt(end.FailedAt) ?? "the key"} is attached to a lease, so it has no expiry of its own"),
            OperationFailure.KeptTooLarge => (KvError.TooLarge,
                $"the values whose expiry changes have over {Limits.BatchBytes} bytes together: send several batches"),
            OperationFailure.PreviousTooLarge => (KvError.TooLarge,
                $"the previous values are larger than {Limits.PreviousBytes} bytes: read them first, and write on the condition of their revisions"),
            _ => (KvError.ConditionFailed,
                ConditionAt(end.FailedAt) + (end.Revision.IsNone ? "there is no record" : $"the record's revision is {end.Revision}")),
        };
        var current = end.Failure == OperationFailure.Condition ? end.Revision.ToWire() : (WireRevision?)null;
        var refusal = Failure.Refusal(code, message, hasEffect: true, Partition) with { CurrentRevision = current, Operation = (ushort)end.FailedAt };
        End(end.Failure switch
        {
            OperationFailure.BelowMin or OperationFailure.AboveMax =>
                refusal with { Advice = "the counter is unchanged" },
            OperationFailure.Leased => refusal with { Advice = "renew the lease, or put the record without it" },
            OperationFailure.LockHeld => refusal with { Advice = ErrorReply.HeldLockAdvice },
            OperationFailure.Evicted =>
                refusal with { Advice = "stop the work that the lock protects, and release it" },
            _ => refusal,
        });
    }

    /// <summary>The request's operations are the entry's, byte by byte; the leader fills in the header.</summary>
    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
    {
        if (EncodedCaller() is not { } caller)
        {
            EndWithError(KvError.Unavailable, "the primary does not know the token, which is new or was revoked");
            return true;
        }

        var view = WriteRequestView.Decode(body);
        var encoded = LeaseRecords.WithOwner(view, _hasGrant ? Author?.TokenName ?? "" : "");
        var note = _hasHistory ? KeyHistoryNote.At(Coordinator.ThisNode, Author).Encode() : [];
        var start = EntryOperations.Start + EntryId.SizeFor(view.RequestId);
        var write = new PendingWrite(start + encoded.Length + caller.Length + note.Length)
        {
            CallerBytes = caller.Length,
            NoteBytes = note.Length,
            Partition = Partition,
            Fast = _mode == WriteMode.Fast,
            IsDetached = _isDetached,
            IsRenewal = _isRenewal,
            SparesLocks = true,
            DeadlineNs = DeadlineNs,
            Completion = this,
        };
        if (HasId) new EntryId(view.RequestId, StableHash.Of(view.Operations)).Write(write.Payload);
        BinaryPrimitives.WriteUInt16LittleEndian(write.Payload[(start - sizeof(ushort))..], (ushort)_operations);
        encoded.CopyTo(write.Payload[start..]);
        caller.CopyTo(write.Payload[^(caller.Length + note.Length)..]);
        note.CopyTo(write.Payload[^note.Length..]);
        return TryPost(shard, write);
    }

    protected override void OnApplied(in WriteEnd end)
    {
        var isDetached = end.Revision.Version.Index == LogIndex.Zero;
        var result = new WriteResult
        {
            Outcome = Outcome.Applied,
            Requested = _mode,
            Achieved = _mode,
            Revision = end.Revision.ToWire(),
            Partition = Partition.Value,
            Primary = isDetached ? (ushort)0 : Coordinator.ThisNode.Self.Value,
            Detached = isDetached,
            AckedBy = end.AckedBy,
            Existed = end.Existed,
        };
        using var rental = SpareBuffers.Rent(out var buffer);
        if (end.Results is { } results) WriteReply.Encode(buffer, _mode, Spread(result, results));
        else WriteReply.Encode(buffer, result, _operations);
        End(new Answer(FrameType.WriteReply, buffer.Written), KvError.None, Outcome.Applied);
    }

    /// <summary>Returns no bytes if the entry needs no caller, and null if this node does not know its token.</summary>
    private byte[]? EncodedCaller()
    {
        if (!_usesLease || !HasLeaseRights) return [];
        var name = Author?.TokenName ?? "";
        var prefixes = name == "" ? [] : TokenNamed(name)?.Prefixes;
        return prefixes is null ? null : new LeaseCaller(name, prefixes).Encode();
    }

    /// <summary>Names a failed condition and its key. A query for the outcome of another write has none.</summary>
    private string? ConditionAt(int position) => Describe(body =>
    {
        foreach (var operation in WriteRequestView.Decode(body))
        {
            if (position-- != 0 || operation.ConditionKind == ConditionKind.None) continue;
            var condition = operation.ConditionKind switch
            {
                ConditionKind.IfAbsent => "be absent",
                ConditionKind.IfPresent => "be present",
                _ => "have the given revision",
            };
            return $"{Quoted(operation.Key)} must {condition}, but ";
        }

        return null;
    });

    private string? KeyAt(int position) => Describe(body =>
    {
        foreach (var operation in WriteRequestView.Decode(body))
            if (position-- == 0) return Quoted(operation.Key);
        return null;
    });

    private static string Quoted(ReadOnlySpan<byte> key) =>
        $"'{Utf8Text.Display(key[..Math.Min(key.Length, ShownKeyBytes)])}'";

    /// <summary>This decides only whether the entry names its author. The partition's own policies decide whether it is recorded.</summary>
    private static bool HasHistory(Coordinator coordinator, in WriteRequestView view, Author? author) =>
        coordinator.ThisNode.Topology.Histories.Cover(new WriteOperations(view.Count, view.Operations), author is { IsManual: true });

    private static bool HasGrant(in WriteRequestView view)
    {
        foreach (var operation in view)
            if (operation.Kind == WriteKind.Grant) return true;
        return false;
    }

    private static bool UsesLease(in WriteRequestView view)
    {
        foreach (var operation in view)
            if (operation.Lease != 0) return true;
        return false;
    }

    private static bool IsRenewal(in WriteRequestView view)
    {
        if (view.First.Kind != WriteKind.Renew) return false;
        foreach (var operation in view)
            if (operation.Kind is not (WriteKind.Renew or WriteKind.Check)) return false;
        return true;
    }

    /// <summary>Gives each operation its own sum and previous value.</summary>
    private WriteResult[] Spread(in WriteResult shared, ReturnedValues[] own)
    {
        var results = new WriteResult[_operations];
        Array.Fill(results, shared);
        foreach (var (position, sum, previous) in own)
        {
            if (position >= results.Length) break;
            results[position] = previous is null ? shared with { Sum = sum } : shared with { Sum = sum, Previous = previous };
        }

        return results;
    }
}
