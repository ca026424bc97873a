using KvStore.Core.Node.Runtime;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>Estimates how long a majority of a group needs to sync something. Timeouts that wait for such a sync grow by it.</summary>
internal static class QuorumSyncTime
{
    /// <summary>The slower of this node and the fastest other live voter, in ns.</summary>
    public static long Of(NodeContext context, RaftConfiguration configuration)
    {
        long? fastestNs = null;
        foreach (var voter in configuration.Voters)
            if (voter.Node != context.Self && context.SyncNsOf(voter.Node) is { } syncNs) fastestNs = Math.Min(fastestNs ?? syncNs, syncNs);
        return Math.Max(context.SyncNsOf(context.Self) ?? 0, fastestNs ?? 0);
    }
}
