using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Coordination;

/// <param name="ExpiresAtMs">0 = never.</param>
internal readonly record struct ModelRecord(string Value, ulong Index, ulong ExpiresAtMs = 0, ulong Lease = 0)
{
    public static ModelRecord Of(in ScanRecord record) =>
        new(Encoding.UTF8.GetString(record.Value.Span), record.Revision.Index, record.ExpiresAtMs ?? 0, record.Lease);

    public bool IsExpired(ulong nowMs) => ExpiresAtMs != 0 && ExpiresAtMs <= nowMs;
}

/// <param name="Cause">None for a put.</param>
/// <param name="MayBeSilent">Whether it deletes a record that a watcher may have expired before.</param>
internal sealed record ModelChange(string Key, DeleteCause Cause, bool MayBeSilent = false);

/// <summary>The records after an entry that has taken effect. Expired records stay until they are replaced.</summary>
internal sealed record ModelState(ulong Index, ImmutableSortedDictionary<string, ModelRecord> Records, List<ModelChange> Changes);

/// <param name="Returned">The sum and the previous value of each operation.</param>
internal sealed record ModelOutcome(KvError Error, ulong Index, List<(long? Sum, string? Previous)> Returned);

/// <param name="Version">The index of its grant, or of its last renewal.</param>
/// <param name="RenewedMs">When the primary sent that entry.</param>
internal sealed record ModelLease(ulong Id, long TtlMs, ulong Version, long RenewedMs);

/// <param name="AtMs">When the primary sent the revocation.</param>
/// <param name="IsExpiry">Whether the primary made it, and not a client.</param>
internal sealed record LeaseEnd(ModelLease Lease, long AtMs, long TermBeganMs, bool IsExpiry);

/// <summary>
/// What the committed entries of one partition must do, by the documented rules and without the product's state machine. Only the winner of a merge is taken
/// from what was seen, because the checks of divergence cover that rule.
/// </summary>
/// <param name="wasSeen">Whether a watcher or a replica has shown a key with an index.</param>
internal sealed class PartitionModel(Func<string, ulong, bool> wasSeen)
{
    private ImmutableSortedDictionary<string, ModelRecord> _records = ImmutableSortedDictionary.Create<string, ModelRecord>(StringComparer.Ordinal);
    private List<ModelChange> _changes = [];

    public List<ModelState> States { get; } = [new(0, ImmutableSortedDictionary<string, ModelRecord>.Empty, [])];

    /// <summary>The outcome of the first write with each idempotency id.</summary>
    public Dictionary<string, ModelOutcome> Outcomes { get; } = [];

    public ImmutableSortedDictionary<ulong, ModelLease> Leases { get; private set; } = ImmutableSortedDictionary<ulong, ModelLease>.Empty;

    public List<LeaseEnd> Ends { get; } = [];

    public void Apply(SentEntry entry, long termBeganMs)
    {
        var header = EntryHeader.Read(entry.Payload);
        var id = header.HasId ? $"{new IdempotencyId(EntryId.Read(entry.Payload).Id.ToArray())}" : null;
        if (id is not null && Outcomes.ContainsKey(id)) return;
        var (records, leases, nowMs) = (_records, Leases, header.Ticks >> 16);
        if (id is not null && IdempotencyId.EndOf(EntryId.Read(entry.Payload).Id) <= nowMs) return;
        var (error, returned) = (KvError.None, new List<(long?, string?)>());
        _changes = [];
        foreach (var operation in SentLog.OperationsOf(entry.Payload))
            if (!operation.IsOnLease && !Holds(operation.Condition, Find(KeyOf(operation), nowMs)?.Index)) error = KvError.ConditionFailed;

        foreach (var operation in SentLog.OperationsOf(entry.Payload))
        {
            if (error != KvError.None || (header.Kind == EntryKind.Merge && !wasSeen(KeyOf(operation), entry.Index))) continue;
            var before = Find(KeyOf(operation), nowMs);
            error = Run(operation, entry, before, out var sum);
            returned.Add((sum, operation.ReturnsPrevious ? before?.Value : null));
        }

        if (id is not null) Outcomes[id] = error == KvError.None ? new ModelOutcome(error, entry.Index, returned) : new ModelOutcome(error, 0, []);
        if (error != KvError.None) (_records, Leases) = (records, leases);
        else if (_changes.Count > 0) States.Add(new ModelState(entry.Index, _records, _changes));
        foreach (var lease in leases.Values)
            if (!Leases.ContainsKey(lease.Id)) Ends.Add(new LeaseEnd(lease, entry.SentMs, termBeganMs, IsExpiry: !header.HasId));
    }

    private static string KeyOf(in WriteOperationView operation) => Encoding.UTF8.GetString(operation.Key);

    private static bool Holds(WriteCondition condition, ulong? index) => condition.Kind switch
    {
        ConditionKind.None => true,
        ConditionKind.IfAbsent => index is null,
        ConditionKind.IfPresent => index is not null,
        _ => index == condition.Revision.Index,
    };

    private ModelRecord? Find(string key, ulong nowMs) => _records.TryGetValue(key, out var record) && !record.IsExpired(nowMs) ? record : null;

    private KvError Run(in WriteOperationView operation, SentEntry entry, ModelRecord? before, out long? sum)
    {
        sum = null;
        var (key, lease) = (KeyOf(operation), Leases.GetValueOrDefault(operation.Lease));
        if (operation.Lease != 0 && (lease is null) != (operation.Kind == WriteKind.Grant)) return lease is null ? KvError.LeaseGone : KvError.ConditionFailed;
        switch (operation.Kind)
        {
            case WriteKind.Put:
                var lifetime = (operation.KeepsTtl ? before : null) ?? new("", 0, operation.ExpiryMs, operation.Lease);
                Put(key, lifetime with { Value = Encoding.UTF8.GetString(operation.Value), Index = entry.Index });
                break;
            case WriteKind.Expire:
                if (before is not { Lease: 0 } live) return before is null ? KvError.NotFound : KvError.ConditionFailed;
                Put(key, live with { Index = entry.Index, ExpiresAtMs = operation.ExpiryMs });
                break;
            case WriteKind.Delete:
                Delete(key, DeleteCause.Deleted);
                break;
            case WriteKind.Add:
                if (!long.TryParse(before?.Value ?? "0", CultureInfo.InvariantCulture, out var number)) return KvError.NotANumber;
                sum = number + operation.Number;
                Put(key, (before ?? new ModelRecord("", 0, operation.ExpiryMs)) with { Value = $"{sum}", Index = entry.Index });
                break;
            case WriteKind.Grant or WriteKind.Renew:
                Leases = Leases.SetItem(operation.Lease, new ModelLease(operation.Lease, lease?.TtlMs ?? operation.Number, entry.Index, entry.SentMs));
                break;
            case WriteKind.Revoke:
                if (!Holds(operation.Condition, lease!.Version)) return KvError.ConditionFailed;
                Leases = Leases.Remove(lease.Id);
                foreach (var attached in _records.Where(record => record.Value.Lease == lease.Id)) Delete(attached.Key, DeleteCause.Lease);
                break;
        }

        return KvError.None;
    }

    private void Put(string key, ModelRecord record)
    {
        _records = _records.SetItem(key, record);
        _changes.Add(new ModelChange(key, DeleteCause.None));
    }

    private void Delete(string key, DeleteCause cause)
    {
        if (!_records.TryGetValue(key, out var record)) return;
        _records = _records.Remove(key);
        _changes.Add(new ModelChange(key, cause, MayBeSilent: record.ExpiresAtMs != 0));
    }
}
