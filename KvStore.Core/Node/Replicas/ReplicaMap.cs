using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>The handle by which any thread reaches a replica on this node.</summary>
/// <param name="Replica">The id of the replica.</param>
internal sealed record LocalReplica(ReplicaId Replica, Shard Shard, PartitionStore Store, ReplicaStatus Status)
{
    public PartitionId Id => Status.Id;

    /// <summary>A learner may still lack most of the data.</summary>
    public bool HasData => Status.Role != RaftRole.Learner;

    /// <inheritdoc cref="ShardEvent.ForReplica"/>
    public void Post(Action<Replica> run) => Shard.Post(ShardEvent.ForReplica(Id, run));
}

/// <summary>A replica was closed before or during a read. A new replica, which has no data yet, may have been opened since.</summary>
internal sealed class ReplicaGoneException(PartitionId partition) : Exception($"partition {partition.Value} has just left this node");

/// <summary>
/// The replicas that this node holds. Replicas open and close while the node runs. So a caller that needs several of them takes <see cref="All"/> once, which
/// is immutable. Any thread.
/// </summary>
internal sealed class ReplicaMap(IReadOnlyList<Shard> shards, int partitionCount, VotePromises promises)
{
    private readonly Lock _gate = new();
    private int _closing;
    private volatile MapVersion _current = new(new LocalReplica?[partitionCount], []);

    private sealed record MapVersion(LocalReplica?[] ByPartition, LocalReplica[] All);

    public RecentRepairs Repairs { get; } = new();

    public VotePromises Promises => promises;

    public IReadOnlyList<Shard> Shards => shards;

    /// <summary>The replicas in the order of their partitions.</summary>
    public LocalReplica[] All => _current.All;

    /// <summary>How many replicas are gone from here, but may still have fast writes that are not safe elsewhere. Read it after <see cref="All"/>.</summary>
    public int Closing => Volatile.Read(ref _closing);

    /// <summary>The newest time in the logs here, in ms since the Unix epoch. 0 if they are empty.</summary>
    public ulong NewestMs => (ulong)HybridTime.MsOf(NewestTicks);

    /// <summary>The same in hybrid clock ticks.</summary>
    public ulong NewestTicks => All.Aggregate(0UL, (newest, held) => Math.Max(newest, held.Status.Read().LastTicks));

    /// <summary>Null if the partition is not here, or does not exist.</summary>
    public LocalReplica? Find(PartitionId partition) =>
        _current.ByPartition is var held && partition.Value < held.Length ? held[partition.Value] : null;

    /// <summary>The replica that answers reads of a partition.</summary>
    /// <exception cref="IOException">The replica has halted (<see cref="ReplicaHalt"/>), and answers no reads because it falls behind.</exception>
    /// <exception cref="ReplicaGoneException">The replica has just been closed.</exception>
    public LocalReplica Readable(PartitionId partition)
    {
        if (Find(partition) is not { HasData: true } held) throw new ReplicaGoneException(partition);
        return held.Status.Halt is { } halt ? throw halt.ToException() : held;
    }

    /// <summary>How far a peer is behind in what this node leads.</summary>
    public ReplicationLag LagOf(NodeId peer) => shards.Aggregate(default(ReplicationLag), (lag, shard) => lag.With(shard.LagOf(peer)));

    /// <summary>The shard that owns a partition, or would own it if it were here.</summary>
    public Shard ShardOf(PartitionId partition) => shards[Shard.NumberOf(partition, shards.Count)];

    /// <summary>Returns a view that was pinned from a replica, if the replica is still open. The store of a closed replica is empty.</summary>
    /// <exception cref="ReplicaGoneException">The replica was closed meanwhile.</exception>
    public T StillHeld<T>(LocalReplica replica, T pinned)
        where T : IDisposable, allows ref struct
    {
        if (Find(replica.Id) == replica) return pinned;
        pinned.Dispose();
        throw new ReplicaGoneException(replica.Id);
    }

    public void Add(LocalReplica replica) => Set(replica.Id, replica);

    /// <summary>
    /// Removes and returns the replica of a partition, or returns null. The caller must call <see cref="OnClosed"/> when it has closed the replica.
    /// </summary>
    public LocalReplica? TakeOut(PartitionId partition)
    {
        lock (_gate)
        {
            if (Find(partition) is not { } replica) return null;
            Interlocked.Increment(ref _closing);
            Set(partition, null);
            return replica;
        }
    }

    public void OnClosed() => Interlocked.Decrement(ref _closing);

    private void Set(PartitionId partition, LocalReplica? replica)
    {
        lock (_gate)
        {
            LocalReplica?[] held = [.. _current.ByPartition];
            held[partition.Value] = replica;
            _current = new MapVersion(held, [.. held.OfType<LocalReplica>()]);
        }
    }
}
