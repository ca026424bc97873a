using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Measures how long members have been down for the whole cluster. It counts from the last contact of any live member, because this node's own link may have
/// been cut for much longer. Only one thread may use it.
/// </summary>
internal sealed class DowntimeTracker
{
    private readonly Dictionary<NodeId, long> _lastContactNs = [];

    /// <summary>
    /// Returns the members that no node reaches now, with their downtime in ms. Call it about once a second, because it knows nothing about the time between
    /// calls.
    /// </summary>
    /// <param name="members">Each member, and whether any node receives its heartbeats.</param>
    /// <param name="nowNs">The time since boot.</param>
    public Dictionary<NodeId, ulong> Update(IEnumerable<(NodeId Id, bool HasContact)> members, long nowNs)
    {
        var away = new Dictionary<NodeId, ulong>();
        foreach (var (id, hasContact) in members)
        {
            if (hasContact || !_lastContactNs.TryGetValue(id, out var contactNs)) _lastContactNs[id] = contactNs = nowNs;
            if (!hasContact) away[id] = (ulong)(nowNs - contactNs) / 1_000_000;
        }

        return away;
    }
}
