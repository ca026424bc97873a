using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Rebuilds;

/// <summary>
/// Measures how long members have been down for the whole cluster. It counts from the last contact of any live member, because this node's own link may have
/// been cut for much longer. Only one thread may use it.
/// </summary>
internal sealed class DowntimeTracker
{
    private Dictionary<NodeId, ulong> _downMs = [];
    private long _lastMs;

    /// <summary>For how long the present outage has lasted. Null if there is none.</summary>
    private long? _outageMs;

    /// <summary>
    /// Returns the downtime of each member in ms. Call it about once a second, because it knows nothing about the time
    /// between calls.
    /// </summary>
    /// <param name="down">The members whose heartbeats no node receives.</param>
    /// <param name="isOutage">Whether so many are down that no rebuild may begin. That time does not count.</param>
    /// <param name="longOutageMs">
    /// After such an outage, all timers start again, because hosts boot minutes apart. If short ones did that too, a node
    /// in a crash loop would prevent the rebuild of a dead one for ever.
    /// </param>
    /// <param name="nowMs">The time since boot.</param>
    public Dictionary<NodeId, ulong> Update(IEnumerable<NodeId> down, bool isOutage, long longOutageMs, long nowMs)
    {
        var passedMs = nowMs - _lastMs;
        var outageMs = isOutage ? (_outageMs ?? 0) + passedMs : _outageMs + passedMs;
        if (outageMs >= longOutageMs) _downMs = [];
        var countedMs = outageMs is null ? (ulong)passedMs : 0;
        _downMs = down.ToDictionary(id => id, id => _downMs.TryGetValue(id, out var ms) ? ms + countedMs : 0);
        _outageMs = isOutage ? outageMs : null;
        _lastMs = nowMs;
        return _downMs;
    }
}
