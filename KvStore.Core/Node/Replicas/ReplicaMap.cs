using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>A replica on this node, for all threads.</summary>
/// <param name="Replica">The id of the replica.</param>
/// <param name="Shard">Owns it.</param>
/// <param name="Store">Its records.</param>
/// <param name="Status">Its role and indexes.</param>
internal sealed record LocalReplica(ReplicaId Replica, Shard Shard, PartitionStore Store, ReplicaStatus Status)
{
    public PartitionId Id => Status.Id;

    /// <summary>A learner may still lack most of it.</summary>
    public bool HasData => Status.Role != RaftRole.Learner;

    /// <inheritdoc cref="ShardEvent.ForReplica"/>
    public void Post(Action<Replica> run) => Shard.Post(ShardEvent.ForReplica(Id, run));
}

/// <summary>A replica was closed while somebody read it, or before. Another one may have come since, which has no data yet.</summary>
internal sealed class ReplicaGoneException(PartitionId partition) : Exception($"partition {partition.Value} has just left this node");

/// <summary>
/// The replicas that this node holds. Replicas open and close while the node runs. So whoever needs several of them takes one picture, which does not
/// change. Any thread.
/// </summary>
internal sealed class ReplicaMap(IReadOnlyList<Shard> shards, int partitionCount)
{
    private readonly Lock _gate = new();
    private int _closing;
    private volatile Picture _now = new(new LocalReplica?[partitionCount], []);

    private sealed record Picture(LocalReplica?[] ByPartition, LocalReplica[] All);

    public RepairHistory Repairs { get; } = new();

    public IReadOnlyList<Shard> Shards => shards;

    /// <summary>In the order of partitions.</summary>
    public LocalReplica[] All => _now.All;

    /// <summary>How many replicas are gone from here, but may still have fast writes that are not safe elsewhere. Read it after <see cref="All"/>.</summary>
    public int Closing => Volatile.Read(ref _closing);

    /// <summary>The newest time in the logs here, in ms since the Unix epoch. 0 if they are empty.</summary>
    public ulong NewestMs => All.Aggregate(0UL, (newest, held) => Math.Max(newest, held.Status.Read().LastTicks >> 16));

    /// <summary>Null if the partition is not here, or does not exist.</summary>
    public LocalReplica? Find(PartitionId partition) =>
        _now.ByPartition is var held && partition.Value < held.Length ? held[partition.Value] : null;

    /// <summary>The replica that answers reads of a partition.</summary>
    /// <exception cref="IOException">It has halted (<see cref="ReplicaHalt"/>): it falls behind, and answers nothing until it goes on.</exception>
    /// <exception cref="ReplicaGoneException">It was here a moment ago.</exception>
    public LocalReplica Readable(PartitionId partition)
    {
        if (Find(partition) is not { HasData: true } held) throw new ReplicaGoneException(partition);
        return held.Status.Halt is { } halt ? throw halt.ToException() : held;
    }

    /// <summary>How far a peer is behind in what this node leads.</summary>
    public ReplicationLag LagOf(NodeId peer) => shards.Aggregate(default(ReplicationLag), (lag, shard) => lag.With(shard.LagOf(peer)));

    /// <summary>The shard that owns a partition, or would own it if it were here.</summary>
    public Shard ShardOf(PartitionId partition) => shards[Shard.NumberOf(partition, shards.Count)];

    /// <summary>Passes on what was pinned of a replica, if that is still here. The store of one that was closed is empty.</summary>
    /// <exception cref="ReplicaGoneException">It was closed meanwhile.</exception>
    public T StillHeld<T>(LocalReplica replica, T pinned)
        where T : IDisposable, allows ref struct
    {
        if (Find(replica.Id) == replica) return pinned;
        pinned.Dispose();
        throw new ReplicaGoneException(replica.Id);
    }

    public void Add(LocalReplica replica) => Set(replica.Id, replica);

    /// <summary>The replica of a partition ends. Null if it is not here. When it is closed, <see cref="OnClosed"/> must be called.</summary>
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
            LocalReplica?[] held = [.. _now.ByPartition];
            held[partition.Value] = replica;
            _now = new Picture(held, [.. held.OfType<LocalReplica>()]);
        }
    }
}
