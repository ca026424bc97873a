using System.Runtime.InteropServices;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// Limits the bytes that each flow writes to a shard in a second, while a node of the quorum approaches a write stall.
/// That would stop the light flows too. Only the shard uses this.
/// </summary>
internal sealed class FlowRateLimit
{
    private const long NsPerSecond = 1_000_000_000;
    private const long MinBytesPerSecond = 32 << 10;
    private const long Unlimited = long.MaxValue;

    private readonly Dictionary<WriteFlow, long> _bytes = [];
    private long _second;

    /// <summary>Counts a write. Returns false if it must be refused. A flow's first write in a second passes.</summary>
    public bool TryAdmit(NodeContext context, RaftNode raft, in WriteFlow flow, int bytes, long nowNs)
    {
        if (context.WriteRateLimits is not { } limits) return true;
        var limit = Math.Min(limits.GetValueOrDefault(context.Self, Unlimited), LimitOfFollowers(raft, limits));
        if (limit == Unlimited) return true;

        var second = nowNs / NsPerSecond;
        if (second != _second) _bytes.Clear();
        _second = second;
        ref var used = ref CollectionsMarshal.GetValueRefOrAddDefault(_bytes, flow, out var hasWritten);
        if (hasWritten && used + bytes > Math.Max(MinBytesPerSecond, limit / context.Options.Shards)) return false;
        used += bytes;
        return true;
    }

    /// <summary>One follower is enough for a quorum, but it must be up to date.</summary>
    private static long LimitOfFollowers(RaftNode raft, IReadOnlyDictionary<NodeId, long> limits)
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
