namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>The states of a <see cref="NodeLifecycle"/>. In the last four, the node is quarantined.</summary>
internal enum LifecycleState
{
    /// <summary>The data directory has no cluster file.</summary>
    Unjoined,

    /// <summary>The node opens its store, or takes part in the cluster.</summary>
    Member,

    /// <summary>The node was removed, and has no data left. It answers its last requests, and the process ends.</summary>
    Stopping,

    /// <summary>The node has lost acknowledged state. It asks the other members to let it rejoin with an empty store.</summary>
    Rejoining,

    /// <summary>The node was removed. It hands over the fast writes that only its WAL may have.</summary>
    Retiring,

    /// <summary>After a forced recovery, the cluster continues without this node and may lack its writes. An operator must decide.</summary>
    Superseded,

    /// <summary>The logs of this node and another one have diverged. An operator must decide.</summary>
    Diverged,
}
