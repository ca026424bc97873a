using System.Buffers.Text;
using System.Globalization;
using System.Text;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// The effects and results of a write whose operations read stored values or a lease, or may have a history. The operations run in order, and each
/// sees those before it. If one fails, the write has no effect. The conditions on records are judged first, on the state before the write.
/// </summary>
/// <remarks>
/// A plan depends only on the entry and the applied state. So if a record is not in memory, a thread that may read from the disk makes the same plan.
/// </remarks>
internal sealed class WritePlan
{
    /// <summary>A number with its sign and some white space is shorter.</summary>
    private const int MaxNumberBytes = 32;

    private readonly PlannedRecords _records;
    private readonly List<ReturnedValues> _results = [];
    private readonly List<PlannedLease> _leases = [];
    private readonly EntryHeader _header;

    /// <summary>The lease of the last operation that has named one.</summary>
    private PlannedLease? _lease;
    private (int Position, OperationFailure Reason)? _failure;
    private int _previousBytes;
    private int _keptBytes;
    private LeaseCaller? _caller;

    private WritePlan(PlannedRecords records, EntryHeader header) => (_records, _header) = (records, header);

    /// <summary>The key of a system record never begins with a hash tag.</summary>
    public static bool IsNeededBy(ReadOnlySpan<byte> payload, HistoryPolicies policies)
    {
        if (EntryHeader.Read(payload).GuardsLocks) return true;
        var operations = EntryOperations.Of(payload);
        if (!policies.IsEmpty && !EntryHeader.Read(payload).IsSystem
            && policies.Cover(operations, policies.HasManual && KeyHistoryNote.IsManual(operations))) return true;
        foreach (var operation in operations)
            if (operation.ReadsState || EtcdKeys.Contains(operation.Key)) return true;
        return false;
    }

    /// <summary>Whether an operation can fail, or has a result.</summary>
    public static bool ReadsState(ReadOnlySpan<byte> payload)
    {
        foreach (var operation in EntryOperations.Of(payload))
            if (operation.IsKnown && operation.ReadsState) return true;
        return false;
    }

    /// <summary>Plans the entry after the applied one. Returns null if that needs the disk, and the caller may not wait.</summary>
    public static WritePlan? Make(PartitionStore store, HistoryPolicies policies, ReadOnlySpan<byte> payload, bool mayWait)
    {
        var header = EntryHeader.Read(payload);
        var nowMs = HybridTime.MsOf(Math.Max(store.Applied.LogTime, header.Ticks));
        policies = KeyHistoryNote.PoliciesFor(EntryOperations.Of(payload), policies);
        var plan = new WritePlan(new PlannedRecords(store, policies, nowMs, mayWait), header);
        plan._records.KeyHistory?.ReadNote(EntryOperations.Of(payload));
        plan._caller = LeaseCaller.In(EntryOperations.Of(payload).Trailer);
        if (header.GuardsLocks
            && LockGuard.FirstBreach(EntryOperations.Of(payload), plan._records, plan.LeaseOf) is { } at)
            plan._failure = (at, OperationFailure.LockHeld);
        var position = 0;
        foreach (var operation in EntryOperations.Of(payload))
        {
            if (plan._failure is not null || plan._records.NeedsDisk) break;
            if (plan.Run(operation, position) is { } reason) plan._failure = (position, reason);
            position++;
        }

        return plan._records.NeedsDisk ? null : plan;
    }

    /// <inheritdoc cref="PlannedRecords.Stage"/>
    public void Stage(Primitives.Version version, byte[] payload)
    {
        if (_failure is null) _records.Stage(version, payload);
    }

    /// <summary>Writes the effects, if there are any. The caller publishes them.</summary>
    /// <param name="existed">Whether a delete of the write has found a record.</param>
    public PartitionStateMachine.Outcome Apply(PartitionStore store, in CommittedEntry entry, bool existed)
    {
        // The log may hold much more than the store does, and a start must replay it.
        store.Skip(entry.Payload.Length);
        if (_failure is var (position, reason))
        {
            var current = reason == OperationFailure.Condition ? _lease!.Before : Revision.None;
            return new PartitionStateMachine.Outcome(false, existed, current, position) { Failure = reason };
        }

        var etcdRevision = _records.Apply(entry);
        LeaseChange? change = null;
        foreach (var lease in _leases) change = lease.Apply(store, entry) ?? change;
        return new PartitionStateMachine.Outcome(true, existed, entry.Revision)
        {
            Results = _results.Count == 0 ? null : [.. _results],
            Lease = change,
            EtcdRevision = etcdRevision,
        };
    }

    private OperationFailure? Run(in WriteOperationView operation, int position)
    {
        var key = operation.Key.ToArray();
        if (operation.Lease != 0) _lease = LeaseOf(operation.Lease);
        byte[]? previous = null;
        if (operation.ReturnsPrevious && _records.Find(key, Limits.PreviousBytes - _previousBytes) is { } before)
        {
            if (before.Value is null) return OperationFailure.PreviousTooLarge;
            previous = before.Value;
            _previousBytes += previous.Length;
        }

        if (_header.GuardsLocks) _lease?.NoteLock(operation);
        long? sum = null;
        var failure = operation.Kind switch
        {
            WriteKind.Put or EtcdImportOperations.Put => Put(operation, key),
            EtcdImportOperations.Raise => Raise(operation.Number),
            WriteKind.Delete => Delete(key),
            WriteOperationView.DeleteRange => DeleteRange(operation),
            WriteKind.Add => Add(operation, key, out sum),
            WriteKind.Expire => Expire(operation, key),
            WriteKind.Grant => _lease!.Grant(key, operation.Number, Encoding.ASCII.GetString(operation.Owner)),
            WriteKind.Renew => _lease!.Renew(key),
            WriteKind.Revoke => _lease!.Revoke(operation),
            _ => null,
        };
        if (sum is not null || previous is not null) _results.Add(new ReturnedValues(position, sum, previous));

        // A fast write has been acknowledged, so it cannot fail.
        var expiresInHistory =
            operation.ExpiryMs != 0 && !_header.Fast && EtcdKeys.Contains(key) && _records.EtcdHistory.IsEnabled;
        return failure ?? (expiresInHistory ? OperationFailure.ExpiryInHistory : null);
    }

    private PlannedLease LeaseOf(ulong id)
    {
        if (_leases.Find(lease => lease.Id == id) is { } known) return known;
        _leases.Add(new PlannedLease(_records, id, _caller));
        return _leases[^1];
    }

    private OperationFailure? Put(in WriteOperationView operation, byte[] key)
    {
        if (operation.Lease != 0 && _lease!.Attach(key) is { } failure) return failure;
        var value = EtcdImportOperations.StoredValue(operation.Kind, operation.Value).ToArray();
        _records.Set(key, operation.KeepsTtl && _records.Find(key, maxValueBytes: 0) is { } before
            ? new PlannedRecord(value, before.ExpiresAtMs, before.Lease)
            : new PlannedRecord(value, (long)operation.ExpiryMs, operation.Lease));
        if (operation.Kind != WriteKind.Put) _records.EtcdHistory.Import(key, EtcdImportOperations.OriginOf(operation));
        return null;
    }

    /// <summary>
    /// Stores the value again, so that readers, watches, histories and backups see a put. A record with a lease must
    /// end with that lease, so it has no expiry to change.
    /// </summary>
    private OperationFailure? Expire(in WriteOperationView operation, byte[] key)
    {
        if (_records.FindToCopy(key, Limits.BatchBytes - _keptBytes) is not { } before) return OperationFailure.Absent;
        if (before.Lease != 0) return OperationFailure.Leased;
        if (before.Value is null) return OperationFailure.KeptTooLarge;
        _keptBytes += before.Value.Length;
        _records.Set(key, new PlannedRecord(before.Value, (long)operation.ExpiryMs));
        return null;
    }

    private OperationFailure? Raise(long revision)
    {
        _records.EtcdHistory.Raise(revision);
        return null;
    }

    private OperationFailure? Delete(byte[] key)
    {
        _records.Set(key, null);
        return null;
    }

    private OperationFailure? DeleteRange(in WriteOperationView operation)
    {
        _records.DeleteRange(operation.Key, operation.Value);
        return null;
    }

    private OperationFailure? Add(in WriteOperationView operation, byte[] key, out long? sum)
    {
        sum = null;
        var before = _records.Find(key, MaxNumberBytes);
        if ((before is null ? 0 : NumberIn(before.Value)) is not { } number) return OperationFailure.NotANumber;
        var exact = (Int128)number + operation.Number;
        if (operation.HasBounds && exact < operation.Bounds.Min) return OperationFailure.BelowMin;
        if (operation.HasBounds && exact > operation.Bounds.Max) return OperationFailure.AboveMax;
        if (exact != (long)exact) return OperationFailure.Overflow;
        sum = (long)exact;
        var value = Encoding.ASCII.GetBytes(sum.Value.ToString(CultureInfo.InvariantCulture));
        _records.Set(key, before is null ? new PlannedRecord(value, (long)operation.ExpiryMs) : before with { Value = value });
        return null;
    }

    /// <summary>White space may surround the number, because a value from a file or from `echo` ends with a line feed.</summary>
    private static long? NumberIn(ReadOnlySpan<byte> value)
    {
        var text = value.Trim(" \t\r\n"u8);
        return Utf8Parser.TryParse(text, out long number, out var read) && read == text.Length ? number : null;
    }
}
