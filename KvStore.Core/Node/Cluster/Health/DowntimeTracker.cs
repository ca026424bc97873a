using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// For how long no live member has heard some others. It counts from when anybody last heard them: this node's own link to them may have been cut for
/// much longer. One thread.
/// </summary>
internal sealed class DowntimeTracker
{
    private readonly Dictionary<NodeId, long> _heardNs = [];

    /// <summary>The members that nobody hears now, with the time in ms. Call it about once a second: who was not looked at is not known.</summary>
    /// <param name="members">With whether anybody hears them.</param>
    /// <param name="nowNs">The time since boot.</param>
    public Dictionary<NodeId, ulong> Look(IEnumerable<(NodeId Id, bool IsHeard)> members, long nowNs)
    {
        var away = new Dictionary<NodeId, ulong>();
        foreach (var (id, isHeard) in members)
        {
            if (isHeard || !_heardNs.TryGetValue(id, out var heardNs)) _heardNs[id] = heardNs = nowNs;
            if (!isHeard) away[id] = (ulong)(nowNs - heardNs) / 1_000_000;
        }

        return away;
    }
}
