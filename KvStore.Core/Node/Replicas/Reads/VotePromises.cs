using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Reads;

/// <summary>
/// What this node has promised by echoing claims: to give no vote in those partitions for a while. The leaders'
/// <see cref="ReadLease"/>s rest on that. Any thread.
/// </summary>
/// <remarks>
/// The heartbeat thread promises, and the shards vote. Without the lock, a shard could find no promise, the heartbeat
/// thread could then echo the old term, and the vote would still leave. A promise belongs to the node, because it
/// also binds a replica that opens later.
/// </remarks>
internal sealed class VotePromises(NodeContext context)
{
    private readonly Lock _gate = new();
    private readonly Promise[] _promises = new Promise[context.Topology.PartitionCount];

    /// <summary>When the promises of the previous process have ended. It may have had another timeout.</summary>
    private readonly long _inheritedEndNs =
        context.Options.PromiseMs == 0 ? 0 : context.NowNs + (NodeOptions.MaxPromiseMs * 1_000_000L);

    /// <summary>The peers that have sent no list of claims yet. Each may have a promise for any partition.</summary>
    private readonly HashSet<NodeId> _unheard =
        [.. context.Topology.Members.Select(member => member.Id).Where(node => node != context.Self)];

    /// <summary>Returns the promises that bind one replica.</summary>
    public IPromise Of(ReplicaStatus status) => new OfReplica(this, status);

    /// <summary>Promises a claim that is about to be echoed, unless the local replica is in another term.</summary>
    /// <param name="arrivedNs">When the claim arrived (ns since boot).</param>
    /// <param name="status">Null if this node has no replica of the partition.</param>
    /// <returns>The claimed term if it is promised, and otherwise the replica's.</returns>
    public Term Give(int partition, NodeId leader, Term claimed, long arrivedNs, ReplicaStatus? status)
    {
        lock (_gate)
        {
            var term = status is null ? claimed : new Term(Math.Max(status.Read().Term.Value, status.VotedTerm.Value));
            if (term == claimed)
                Keep(partition, new Promise(leader, claimed, arrivedNs + (context.Options.PromiseMs * 1_000_000L)));
            return term;
        }
    }

    /// <summary>Narrows the unknown promises of the previous process to what a peer claims in its first list.</summary>
    public void Inherit(NodeId leader, IEnumerable<(ushort Partition, Term Term)> claims)
    {
        lock (_gate)
        {
            if (!_unheard.Remove(leader)) return;
            foreach (var (partition, term) in claims) Keep(partition, new Promise(leader, term, _inheritedEndNs));
        }
    }

    /// <summary>A leader has ended its lease: it has withdrawn its claim, or has stopped.</summary>
    public void Release(int partition, NodeId leader)
    {
        lock (_gate)
            if (_promises[partition].To == leader) _promises[partition] = default;
    }

    /// <summary>The later term is enough, because the earlier one's lease had ended before it was won.</summary>
    private void Keep(int partition, Promise promise)
    {
        ref var kept = ref _promises[partition];
        if (promise.Term == kept.Term) kept = promise with { EndNs = Math.Max(kept.EndNs, promise.EndNs) };
        else if (promise.Term > kept.Term || kept.EndNs <= context.NowNs) kept = promise;
    }

    private bool Stands(PartitionId partition)
    {
        var now = context.NowNs;
        return now < _promises[partition.Value].EndNs || (now < _inheritedEndNs && _unheard.Count > 0);
    }

    private readonly record struct Promise(NodeId To, Term Term, long EndNs);

    private sealed class OfReplica(VotePromises all, ReplicaStatus status) : IPromise
    {
        public bool Stands
        {
            get
            {
                lock (all._gate) return all.Stands(status.Id);
            }
        }

        public bool TryVote(Term term, bool isTransfer)
        {
            lock (all._gate)
            {
                var isReleased = isTransfer && term > all._promises[status.Id.Value].Term;
                if (!isReleased && all.Stands(status.Id)) return false;
                status.VotedTerm = term;
                return true;
            }
        }
    }
}
