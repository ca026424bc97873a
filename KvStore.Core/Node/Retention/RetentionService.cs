using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Etcd.Retention;
using KvStore.Core.Node.KeyHistories.Retention;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Retention;

/// <summary>Limits one kind of system records in a partition, during one term of its primary. Calls never overlap.</summary>
internal interface IRetention
{
    /// <summary>Whether a run may find something new. It must not block.</summary>
    bool IsDue { get; }

    /// <summary>Measures the records, and proposes the entries that drop some. May block on the disk.</summary>
    void Run();
}

/// <summary>
/// Runs the <see cref="IRetention"/> of each partition that this node leads. The primary decides and the log applies, so a
/// limit may depend on free space, and the replicas still stay equal.
/// </summary>
internal sealed class RetentionService(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats) : IDisposable
{
    private const long PauseAfterFailureNs = 5 * NodeServices.SecondNs;

    private readonly WorkerPool _worker = new(context.Scheduler, "retention", threads: 1);
    private readonly Led?[] _led = new Led?[context.Topology.PartitionCount];
    private readonly PartitionId _etcd = context.Topology.PartitionOf(EtcdKeys.Prefix);

    public void Register(NodeServices services)
    {
        services.EveryHeartbeat(() =>
        {
            for (ushort partition = 0; partition < _led.Length; partition++)
                if (partition == _etcd.Value || _led[partition]?.Retentions[0].IsDue == true) Visit(new PartitionId(partition));
        });
        services.Every(NodeServices.SecondNs, () =>
        {
            foreach (var partition in context.Topology.Partitions) Visit(partition);
        });
        services.Own(this);
    }

    public void Dispose() => _worker.Dispose();

    private void Visit(PartitionId partition)
    {
        if (replicaMap.Find(partition) is not { Status.Role: RaftRole.Leader } held
            || held.Status.Read() is not { HoldsAllAcknowledged: true, Term: var term })
        {
            _led[partition.Value] = null;
            return;
        }

        var led = _led[partition.Value];
        if (led?.Term != term) led = _led[partition.Value] = new Led(term, RetentionsOf(held));
        if (context.NowNs < led.NotBeforeNs || !Array.Exists(led.Retentions, retention => retention.IsDue)) return;
        led.NotBeforeNs = long.MaxValue;
        if (!_worker.TryPost(partition, 0, () => Run(led))) led.NotBeforeNs = 0;
    }

    /// <summary>The first one is asked at each heartbeat, because writers can fill a small disk in seconds.</summary>
    private IRetention[] RetentionsOf(LocalReplica held) =>
    [
        new KeyHistoryRetention(context, new(context, new(context, heartbeats, held), replicaMap, held), held),
        .. held.Id == _etcd ? [new EtcdHistoryRetention(context, new(context, heartbeats, held), held)]
            : Array.Empty<IRetention>(),
        new RecordRetention(context, held),
    ];

    private void Run(Led led)
    {
        try
        {
            foreach (var retention in led.Retentions.Where(retention => retention.IsDue)) retention.Run();
            led.NotBeforeNs = 0;
        }
        catch (IOException cause) when (cause is CorruptionException or DiskException)
        {
            // The store has noted any corruption, so that another replica takes over.
            led.NotBeforeNs = context.NowNs + PauseAfterFailureNs;
        }
    }

    private sealed record Led(Term Term, IRetention[] Retentions)
    {
        /// <summary>When the next run may begin. Never, while one is running.</summary>
        public long NotBeforeNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }
    }
}
