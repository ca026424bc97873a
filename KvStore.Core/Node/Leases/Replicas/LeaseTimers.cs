using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Leases.Replicas;

/// <summary>Times the leases of one replica, and revokes those that have expired while it leads. Only the shard uses this.</summary>
/// <remarks>
/// Every replica notes on its own boot clock when it applies a version of a lease, so an election does not prolong a lease. That time is after the holder sent
/// the renewal, whatever the wall clocks say. A leader times a version that it has not seen applied from when it finds it in the store. The revocation names
/// the version, so it fails if a renewal enters the log first.
/// </remarks>
/// <param name="isEmpty">Whether the replica has applied no entry yet.</param>
internal sealed class LeaseTimers(Shard shard, Replica replica, WriteChecks admission, bool isEmpty)
{
    private const long SecondNs = 1_000_000_000;

    /// <summary>The shard visits each replica once a second. A longer time means that the process was paused.</summary>
    private const long LongestTickNs = 5 * SecondNs / 2;

    /// <summary>Many leases may expire together, and clients must get their turn in between.</summary>
    private const int RevocationsPerTick = 1_000;

    private readonly Dictionary<ulong, Timer> _timers = [];
    private KnownLocks _locks = new();
    private LeaseQuota _quota = new(Limits.LeasesPerPartition);
    private LeaseQuota _etcdQuota = new(LeaseQuota.EtcdLeases);

    /// <summary>The leases that were revoked while the store is being scanned. Null if it is not.</summary>
    private HashSet<ulong>? _revokedDuringScan;

    /// <summary>Whether every stored lease has a timer.</summary>
    private bool _isComplete;

    /// <summary>Whether the replica has applied its whole log, so that it knows all leases without a scan.</summary>
    private bool _hasSeenAll = isEmpty;

    private long _scanAtNs;
    private long _nextDueNs = long.MaxValue;
    private (Term Term, long SinceNs, long SeenNs)? _available;
    private int _reported;

    public bool IsAtRest => _timers.Count == 0 || replica.Raft.Role != RaftRole.Leader;

    /// <summary>No lease expires until the leader has been able to commit renewals for this long. So holders survive an outage of the cluster.</summary>
    private long GraceNs => 5 * Math.Max(SecondNs, shard.Context.Options.TimeoutNs);

    /// <summary>Returns the time until each lease expires, by id. It lacks the leases that this replica does not time yet.</summary>
    public Dictionary<ulong, long> RemainingMs()
    {
        var nowNs = shard.Context.NowNs;
        return _timers.ToDictionary(timer => timer.Key, timer => Math.Max(0, timer.Value.DueNs - nowNs) / 1_000_000);
    }

    /// <summary>Returns the time until a lease expires, or null if this replica does not time it yet.</summary>
    public long? RemainingMs(ulong id) => _timers.TryGetValue(id, out var timer) ? Math.Max(0, timer.DueNs - shard.Context.NowNs) / 1_000_000 : null;

    /// <summary>Refuses a grant beyond the <see cref="LeaseQuota"/>. Grants that are not applied yet do not count.</summary>
    public WriteVerdict? RefusalOf(PendingWrite write)
    {
        if (!_quota.IsFull && !_etcdQuota.IsFull) return null;
        foreach (var operation in EntryOperations.Of(write.Payload))
        {
            if (operation.Kind != WriteKind.Grant || _timers.ContainsKey(operation.Lease)) continue;
            if (!QuotaOf(operation.Key).Admits(Encoding.ASCII.GetString(operation.Owner))) return WriteVerdict.TooManyLeases;
        }

        return null;
    }

    /// <summary>A fast write cannot fail once it is logged, so the locks that this replica knows decide now.</summary>
    public WriteEnd? BreachOf(PendingWrite write)
    {
        _locks.Forget(replica.Raft.Applied);
        if (write is not { Fast: true, SparesLocks: true } || _locks.FirstChangeIn(write) is not { } at) return null;
        var refusal = WriteEnd.Refused(WriteVerdict.ConditionFailed);
        return refusal with { FailedAt = at, Failure = OperationFailure.LockHeld };
    }

    /// <summary>Whether a write needs <see cref="EntryHeader.GuardsLocks"/>, because it may concern a lock.</summary>
    public bool Guards(PendingWrite write)
    {
        if (write.Fast || !write.SparesLocks || shard.Context.Topology.Level.Number < FeatureLevel.GuardedLocks)
            return false;
        var knowsAll = (_isComplete || _hasSeenAll)
            && replica.Raft.Log.TermAt(replica.Raft.Applied) == replica.Raft.Term;
        if (!knowsAll || _locks.FirstChangeIn(write) is not null) return true;
        foreach (var operation in EntryOperations.Of(write.Payload))
            if (operation.Kind is WriteKind.Grant or WriteKind.Renew) return true;
        return false;
    }

    /// <inheritdoc cref="KnownLocks.OnLogged"/>
    public void OnLogged(LogIndex index, ReadOnlySpan<byte> payload) => _locks.OnLogged(index, payload);

    /// <summary>
    /// Returns true for a lease's first renewal, if it comes right after the grant. Its client is still acquiring the
    /// lease, and waits for the answer. It returns true only once for a lease, however often the client renews.
    /// </summary>
    public bool TakeEarlyRenewal(PendingWrite renewal)
    {
        foreach (var operation in EntryOperations.Of(renewal.Payload))
        {
            if (!_timers.TryGetValue(operation.Lease, out var timer) || shard.NowNs >= timer.EarlyUntilNs) continue;
            timer.EarlyUntilNs = long.MinValue;
            return true;
        }

        return false;
    }

    public void OnApplied(LeaseChange change)
    {
        var dueNs = change.IsRenewed ? null : _timers.GetValueOrDefault(change.Id)?.DueNs;
        if (change.Lease is { } lease) Start(lease, change.IsGrant, dueNs);
        else
        {
            Stop(change.Id);
            _revokedDuringScan?.Add(change.Id);
        }
    }

    /// <summary>Forgets all timers, because the replica stops, or a snapshot may have brought other versions.</summary>
    public void Reset()
    {
        _timers.Clear();
        (_quota, _etcdQuota) = (new LeaseQuota(Limits.LeasesPerPartition), new LeaseQuota(LeaseQuota.EtcdLeases));
        (_isComplete, _hasSeenAll, _revokedDuringScan, _locks) = (false, false, null, new());
        Report(0);
    }

    public void Tick()
    {
        var (nowNs, term) = (shard.NowNs, replica.Raft.Term);
        _locks.Forget(replica.Raft.Applied);
        Report(replica.Raft.Role == RaftRole.Leader ? _timers.Count : 0);
        if (!admission.TakesRenewals)
        {
            _available = null;
            return;
        }

        var sinceNs = _available is { } before && before.Term == term && nowNs - before.SeenNs <= LongestTickNs ? before.SinceNs : nowNs;
        _available = (term, sinceNs, nowNs);
        if (!_isComplete && _revokedDuringScan is null && nowNs >= _scanAtNs) Scan();
        if (nowNs >= _nextDueNs && nowNs - sinceNs >= GraceNs) RevokeExpired(nowNs);
    }

    private LeaseQuota QuotaOf(ReadOnlySpan<byte> name) => name.SequenceEqual(EtcdKeys.Prefix) ? _etcdQuota : _quota;

    /// <summary>It reads the clock again, because the shard's cached time may be older than the entry.</summary>
    private void Start(Lease lease, bool isGrant = false, long? dueNs = null)
    {
        Stop(lease.Id);
        if (lease.IsLock) _locks.Add(lease.Name, 1);
        QuotaOf(lease.Name).Add(lease.Owner, 1);
        dueNs ??= shard.Context.NowNs + (lease.TtlMs * 1_000_000);
        var timer = _timers[lease.Id] = new Timer(shard, lease) { DueNs = dueNs.Value };
        _nextDueNs = Math.Min(_nextDueNs, timer.DueNs);

        // A routine renewal comes after a fifth of the time to live.
        if (isGrant) timer.EarlyUntilNs = shard.Context.NowNs + Math.Min(lease.TtlMs * 1_000_000 / 10, SecondNs);
    }

    private void Stop(ulong id)
    {
        if (!_timers.Remove(id, out var timer)) return;
        QuotaOf(timer.Lease.Name).Add(timer.Lease.Owner, -1);
        if (timer.Lease.IsLock) _locks.Add(timer.Lease.Name, -1);
    }

    private void RevokeExpired(long nowNs)
    {
        _nextDueNs = long.MaxValue;
        var left = RevocationsPerTick;

        // A slow entry may have delayed renewals. Revocations then wait for them, for at most a second.
        var dueByNs = replica.Applies.LastLongWaitNs > nowNs - SecondNs ? nowNs - GraceNs : nowNs;
        foreach (var timer in _timers.Values)
        {
            if (timer.NextAttemptNs <= dueByNs && left-- > 0) Revoke(timer, nowNs);
            _nextDueNs = Math.Min(_nextDueNs, timer.NextAttemptNs);
        }
    }

    private void Revoke(Timer timer, long nowNs)
    {
        var (id, name, _, version) = timer.Lease;
        var operation = WriteOperation.Revoke(name, id) with { Condition = WriteCondition.IfVersion(version.Term.Value, version.Index.Value) };
        timer.RetryAtNs = nowNs + GraceNs;
        shard.MarkDirty(replica);
        replica.OnWrite(PendingWrite.Of([operation], replica.Id, isSystem: false, timer.RetryAtNs, timer));
    }

    private void Scan()
    {
        var revoked = _revokedDuringScan = [];
        var store = replica.Store;
        shard.Context.ColdReads.Post(store.Id, () =>
        {
            List<Lease>? leases = null;
            try
            {
                using var system = store.PinSystem();
                leases = LeaseRecords.All(system);
            }
            catch (IOException cause) when (cause is CorruptionException or DiskException)
            {
                // The store has noted any corruption, so that another replica takes over. Until then, the scan is repeated.
            }

            shard.Post(ShardEvent.ForReplica(store.Id, _ => OnScanned(leases, revoked)));
        });
    }

    private void OnScanned(List<Lease>? leases, HashSet<ulong> revoked)
    {
        if (!ReferenceEquals(revoked, _revokedDuringScan)) return;
        (_isComplete, _revokedDuringScan, _scanAtNs) = (leases is not null, null, leases is null ? shard.NowNs + GraceNs : 0);
        foreach (var lease in leases ?? [])
            if (!_timers.ContainsKey(lease.Id) && !revoked.Contains(lease.Id)) Start(lease);
    }

    private void Report(int leases)
    {
        if (leases == _reported) return;
        replica.Status.Usage.Leases = _quota.Usage ?? _etcdQuota.Usage;
        Interlocked.Add(ref shard.Context.Counters.Leases, leases - _reported);
        _reported = leases;
    }

    /// <summary>The timer of one version of a lease.</summary>
    private sealed class Timer(Shard shard, Lease lease) : IWriteCompletion
    {
        public Lease Lease => lease;

        public required long DueNs { get; init; }

        /// <summary>Until when a renewal counts as a part of the grant.</summary>
        public long EarlyUntilNs { get; set; } = long.MinValue;

        /// <summary>When a revocation that has had no effect is repeated.</summary>
        public long RetryAtNs { get; set; }

        public long NextAttemptNs => Math.Max(DueNs, RetryAtNs);

        public void Complete(PendingWrite write, in WriteEnd end)
        {
            write.Release();
            if (end.Verdict == WriteVerdict.Applied) Interlocked.Increment(ref shard.Context.Counters.LeasesExpired);
        }
    }
}
