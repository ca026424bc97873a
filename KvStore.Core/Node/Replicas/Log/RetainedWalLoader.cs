using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Gives the replicas back the applied entries that the start skipped (<see cref="RetainedWal"/>), which only lagging followers need. It reads them when a
/// follower needs one, and otherwise a minute after the start, to find corruption. Until then, it defers snapshots, because the entries may replace them.
/// </summary>
internal sealed class RetainedWalLoader
{
    public const long DelayNs = 60 * NodeServices.SecondNs;

    /// <summary>A recovery keeps only the address of an applied entry.</summary>
    private static readonly AppliedState s_allApplied = new(new LogIndex(ulong.MaxValue), Term.Zero, 0);

    private readonly NodeContext _context;
    private readonly ReplicaMap _replicaMap;
    private readonly (LocalReplica Held, LogIndex Applied)[] _resumed;
    private readonly long _dueNs;
    private readonly Lock _gate = new();

    /// <summary>The partitions that still lack their history, each with the followers whose snapshots are deferred. Under the gate.</summary>
    private readonly Dictionary<PartitionId, List<ReplicaId>> _deferred;

    // Only the running step changes these two.
    private RetainedWal? _history;
    private Dictionary<PartitionId, ReplicaRecovery> _logs = [];
    private int _isRunning;
    private volatile bool _isWanted;

    /// <summary>Call this after the replicas are resumed, and before they run.</summary>
    /// <param name="history">Null if the start has skipped nothing.</param>
    public RetainedWalLoader(NodeContext context, ReplicaMap replicaMap, RetainedWal? history)
    {
        (_context, _replicaMap, _history) = (context, replicaMap, history);
        _resumed = history is null ? [] : [.. replicaMap.All.Select(held => (held, held.Store.Applied.Index))];
        _deferred = _resumed.ToDictionary(resumed => resumed.Held.Id, _ => new List<ReplicaId>());
        _dueNs = context.NowNs + DelayNs;
    }

    public void Register(NodeServices services)
    {
        if (_history is not null) services.EveryHeartbeat(Tick);
    }

    /// <summary>Takes over a leader's request for a snapshot, if the log may still grow backwards. Raft asks again if it has to. Any thread.</summary>
    public bool TryDefer(PartitionId partition, ReplicaId to)
    {
        lock (_gate)
        {
            if (!_deferred.TryGetValue(partition, out var followers)) return false;
            if (!followers.Contains(to)) followers.Add(to);
        }

        _isWanted = true;
        Tick();
        return true;
    }

    private void Tick()
    {
        if ((_isWanted || _context.NowNs >= _dueNs) && Interlocked.Exchange(ref _isRunning, 1) == 0) PostStep();
    }

    /// <summary>If the queue is full, the next tick continues.</summary>
    private void PostStep()
    {
        if (!_context.LogReads.TryPost(default(PartitionId), 0, Step)) Volatile.Write(ref _isRunning, 0);
    }

    private void Step()
    {
        if (TryReadSegment(_history!) && !_history!.IsComplete)
        {
            PostStep();
            return;
        }

        foreach (var (held, applied) in _resumed)
        {
            if (_logs.TryGetValue(held.Id, out var older)) held.Post(replica => Prepend(held, applied, replica, older));
            held.Shard.Post(ShardEvent.ForShard(_ => EndDeferral(held)));
        }

        // The shards learn of a recycled segment only after they have its entries, so they never keep an address in it.
        _history!.Dispose();
        (_history, _logs) = (null, []);
    }

    private bool TryReadSegment(RetainedWal history)
    {
        try
        {
            if (history.Step(Begin) is not { } corruption) return true;
            _context.Log.Warn($"{corruption}. The WAL drops the segment once the tables have its entries. Replicas that lack them get a snapshot");
            _replicaMap.Repairs.NoteCorruptFile(corruption.Path, _context.NowNs);
            _logs = [];
            return true;
        }
        catch (Exception cause) when (cause is DiskException or WalRefusedException)
        {
            _context.Log.Warn($"the older segments of the WAL cannot be read, so replicas that lack their entries get a snapshot: {cause.Message}");
            _logs = [];
            return false;
        }
    }

    private RecoveryReplay Begin()
    {
        _logs = _resumed.ToDictionary(resumed => resumed.Held.Id, _ => new ReplicaRecovery(s_allApplied));
        return new RecoveryReplay(_logs);
    }

    /// <summary>If the replica or its log was replaced since the start, the WAL no longer tells it when those entries go.</summary>
    private void Prepend(LocalReplica held, LogIndex appliedAtStart, Replica replica, ReplicaRecovery older)
    {
        if (_replicaMap.Find(held.Id) == held && replica.Raft.Log.SnapshotIndex <= appliedAtStart) older.PrependTo(replica.Raft.Log, replica.Log);
    }

    private void EndDeferral(LocalReplica held)
    {
        List<ReplicaId>? followers;
        lock (_gate) _deferred.Remove(held.Id, out followers);
        foreach (var follower in followers!) held.Post(replica => replica.OnSnapshotSent(follower, LogIndex.Zero, ok: false));
    }
}
