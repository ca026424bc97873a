namespace KvStore.Daemon.Reporting;

internal enum ClusterEventKind
{
    /// <summary>A node has changed its state, or has restarted.</summary>
    Node,

    /// <summary>Partitions have a new primary.</summary>
    Election,

    /// <summary>An operation, such as a join, has begun or ended.</summary>
    Operation,

    /// <summary>Replicas were found corrupt, or were copied from a peer.</summary>
    Repair,

    /// <summary>A token was created, changed or revoked.</summary>
    Token,
}

/// <summary>An entry of the status page's list of recent events.</summary>
/// <param name="AtMs">Since the Unix epoch.</param>
/// <param name="Text">A sentence without the full stop.</param>
internal sealed record ClusterEvent(long AtMs, ClusterEventKind Kind, string Text);
