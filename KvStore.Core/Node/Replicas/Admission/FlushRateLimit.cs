using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// A token bucket for the bytes that a shard logs while a node of the quorum approaches a write stall. That would stop
/// the light flows too. The bucket has no cap, because bytes that were not written are still free in the memtables.
/// It applies only to a congested shard, so that a lone writer may use them all. Only the shard uses this.
/// </summary>
internal sealed class FlushRateLimit(NodeContext context)
{
    private const long MinBytesPerSecond = 32 << 10;
    private const long Unlimited = long.MaxValue;

    private double _bytes;
    private long? _filledNs;

    /// <summary>The part of the bucket that small writes must leave, so that they cannot starve a large one.</summary>
    private double _reserved;

    /// <summary>The size of the last large write that had to wait.</summary>
    private int _wanted;

    public bool Admits(RaftNode raft, int bytes, long nowNs)
    {
        if (context.Load.WriteRateLimits is not { Count: > 0 }) (_bytes, _reserved, _wanted, _filledNs) = (0, 0, 0, null);
        var limit = RateOf(raft);
        if (limit == Unlimited) return true;
        var seconds = Math.Min(1, (nowNs - _filledNs) / 1e9 ?? 1);
        var added = seconds * Math.Max(MinBytesPerSecond, limit / context.Options.Shards);
        _bytes += added;
        _reserved = Math.Min(_wanted, _reserved + (added / 2));
        _filledNs = nowNs;
        if (bytes <= LogWindow.SmallCost) return bytes <= _bytes - _reserved;
        if (bytes > _bytes) _wanted = bytes;
        return bytes <= _bytes;
    }

    public void Charge(RaftNode raft, int bytes)
    {
        if (RateOf(raft) == Unlimited) return;
        _bytes -= bytes;
        if (bytes > LogWindow.SmallCost) (_reserved, _wanted) = (0, 0);
    }

    private long RateOf(RaftNode raft) => context.Load.WriteRateLimits is { Count: > 0 } limits
        ? Math.Min(limits.GetValueOrDefault(context.Self, Unlimited), RateOfFollowers(raft, limits))
        : Unlimited;

    /// <summary>One follower is enough for a quorum, but it must be up to date.</summary>
    private static long RateOfFollowers(RaftNode raft, IReadOnlyDictionary<NodeId, long> limits)
    {
        long? highest = null;
        foreach (var voter in raft.Configuration.Voters)
        {
            if (voter.Replica == raft.Self || !raft.TryGetProgress(voter.Replica, out var progress)) continue;
            if (progress.Match >= raft.Commit)
                highest = Math.Max(highest ?? 0, limits.GetValueOrDefault(voter.Node, Unlimited));
        }

        return highest ?? Unlimited;
    }
}
