using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// What this node has promised by echoing claims: to give no vote in those partitions for a while. The leaders'
/// <see cref="ReadLease"/>s rest on that. Any thread.
/// </summary>
/// <remarks>
/// The heartbeat thread promises, and the shards vote. Without the lock, a shard could find no promise, the heartbeat
/// thread could then echo the old term, and the vote would still leave. A promise belongs to the node, because it
/// also binds a replica that opens later.
/// </remarks>
internal sealed class VotePromises(NodeOptions options, Topology topology, NodeId self, ClusterTime clock)
{
    private readonly Lock _gate = new();
    private readonly Promise[] _promises = new Promise[topology.PartitionCount];
    private readonly long _lengthNs = options.PromiseMs * 1_000_000L;

    /// <summary>When the promises of the previous process have ended. It may have had another timeout.</summary>
    private readonly long _inheritedEndNs =
        options.PromiseMs == 0 ? 0 : clock.BootTimeNs + (NodeOptions.MaxPromiseMs * 1_000_000L);

    /// <summary>The peers that have sent no list of claims yet. Each may have a promise for any partition.</summary>
    private readonly HashSet<NodeId> _unheard = [.. topology.Members.Select(m => m.Id).Where(node => node != self)];

    /// <summary>Returns the promises that bind one replica.</summary>
    public IPromise Of(ReplicaStatus status) => new OfReplica(this, status);

    /// <summary>
    /// Promises each partition that a peer claims, or adds it to the exceptions if its replica is in another term.
    /// </summary>
    public void Give(PeerState peer, ReplicaMap replicaMap, List<ClaimException> exceptions)
    {
        lock (_gate)
        {
            foreach (var partition in peer.Claims.Partitions)
            {
                var claimed = peer.Claims[partition].Term;
                var status = replicaMap.Find(new PartitionId(partition))?.Status;
                var term = status is null ? claimed : new Term(Math.Max(status.Read().Term.Value, status.VotedTerm.Value));
                if (term == claimed) Keep(partition, new Promise(peer.Id, claimed, peer.ArrivedNs + _lengthNs));
                else exceptions.Add(new ClaimException(status!.Id, term));
            }
        }
    }

    /// <summary>Takes a peer's whole list. The peer has ended its lease wherever it has withdrawn a claim.</summary>
    public void OnClaims(PeerState peer)
    {
        lock (_gate)
        {
            foreach (var partition in peer.AppliedClaims)
                if (peer.Claims[partition].IsWithdrawn) Release(partition, peer.Id);
            if (!_unheard.Remove(peer.Id)) return;
            foreach (var partition in peer.Claims.Partitions)
                Keep(partition, new Promise(peer.Id, peer.Claims[partition].Term, _inheritedEndNs));
        }
    }

    /// <summary>A peer has stopped, so it answers no further read.</summary>
    public void OnGoodbye(PeerState peer)
    {
        lock (_gate)
        {
            _unheard.Remove(peer.Id);
            foreach (var partition in peer.AppliedClaims) Release(partition, peer.Id);
        }
    }

    /// <summary>The lease of an earlier term had ended before a later one was won. So the later promise is enough.</summary>
    private void Keep(int partition, Promise promise)
    {
        ref var kept = ref _promises[partition];
        if (promise.Term == kept.Term) kept = promise with { EndNs = Math.Max(kept.EndNs, promise.EndNs) };
        else if (promise.Term > kept.Term || kept.EndNs <= clock.BootTimeNs) kept = promise;
    }

    private void Release(int partition, NodeId leader)
    {
        if (_promises[partition].To == leader) _promises[partition] = default;
    }

    private bool Stands(PartitionId partition)
    {
        var now = clock.BootTimeNs;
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
