using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.KeyHistories.Replicas;

/// <summary>A manual change right after the bootstrap may come before the retention has logged its policy.</summary>
internal struct FirstPolicies
{
    private Term _loggedIn;

    /// <summary>Returns the entry that the leader must log before such a change, at most once in a term. Otherwise null.</summary>
    public byte[]? EntryFor(PartitionStore store, Topology topology, Term term)
    {
        if (!topology.Histories.HasManual || store.Policies is { Version: > 0 } || _loggedIn == term) return null;
        _loggedIn = term;
        return KeyHistoryPolicyEntry.Of(topology.Histories with { Version = topology.Version });
    }
}
