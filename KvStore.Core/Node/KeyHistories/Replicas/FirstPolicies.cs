using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.KeyHistories.Replicas;

/// <summary>
/// Makes a new partition log its history policies before its first manual change. The retention logs them too, but that
/// may be too late for a change right after the bootstrap.
/// </summary>
internal struct FirstPolicies
{
    private Term _loggedIn;

    /// <summary>Returns the entry that the leader must log before such a change, at most once in a term. Otherwise null.</summary>
    public byte[]? EntryFor(PartitionStore store, Topology topology, Term term)
    {
        if (!topology.Histories.HasManual || store.Policies is { Version: > 0 } || _loggedIn == term) return null;
        _loggedIn = term;
        return KeyHistoryPolicyEntry.Of(KeyHistoryPolicyEntry.WantedBy(topology));
    }
}
