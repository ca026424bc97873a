namespace KvStore.Core.Health;

/// <summary>The state of a member of the cluster. If several apply, the greatest counts.</summary>
internal enum HealthState
{
    Up,

    /// <summary>The node is healthy. Leadership of its preferred partitions will return to it, unless writes would take too long there.</summary>
    Balancing,

    /// <summary>The node has unreplicated fast writes that it acknowledged more than a second ago.</summary>
    Merging,

    /// <summary>The other nodes have not accepted the node's new address, and still use the old one.</summary>
    WrongAddress,

    /// <summary>The node has just started, and may still lack data.</summary>
    Starting,

    /// <summary>The node's replicas have lagged for more than a second.</summary>
    CatchingUp,

    /// <summary>The node's disk is slow, or its process is starved of CPU or memory.</summary>
    Slow,

    /// <summary>The node's clock is skewed against the cluster time.</summary>
    WrongClock,

    /// <summary>Corruption: some of the node's replicas are halted at corrupt records until they are repaired.</summary>
    Damaged,

    /// <summary>Some of the node's replicas are halted until it runs a newer release.</summary>
    Outdated,

    /// <summary>The node's disk is full.</summary>
    Full,

    /// <summary>An operator has drained the node, so it leads only what no other node can.</summary>
    Drained,

    /// <summary>The node transfers its leadership, because it is about to stop.</summary>
    Stopping,

    /// <summary>Only some peers receive the node's heartbeats.</summary>
    LinkCut,

    /// <summary>The node does not answer the caller, but its peers receive its heartbeats.</summary>
    Silent,

    /// <summary>The node sends heartbeats, but persists no entries: its disk hangs, or is too full for the WAL.</summary>
    NotStoring,

    /// <summary>The node has lost acknowledged state, because it was started on an old copy of its data directory, or its disk lost synced data.</summary>
    Forgetful,

    /// <summary>The node is quarantined: it answers the caller, but takes no part in the cluster, because it may have lost acknowledged state.</summary>
    StandingStill,

    /// <summary>The node answers the caller, but no peer receives its heartbeats.</summary>
    CutOff,

    /// <summary>A node that is not this member answers at its address.</summary>
    Stranger,

    /// <summary>No peer receives the node's heartbeats.</summary>
    Down,
}

internal static class HealthStateNames
{
    /// <summary>Returns the name in JSON and metrics: up, catching_up, cut_off ...</summary>
    public static string Name(this HealthState state) =>
        string.Concat(state.ToString().Select((c, i) => char.IsUpper(c) ? (i > 0 ? "_" : "") + char.ToLowerInvariant(c) : c.ToString()));
}
