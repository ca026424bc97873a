using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Daemon.Hosting.Legacy;

/// <summary>
/// <see cref="Protocol.Messages.StatusReply.LagMs"/> of commit f1293fbd: the largest staleness bound among the partitions that a node follows.
/// </summary>
internal static class FollowerLag
{
    private static readonly SystemClock s_clock = new();

    public static uint MsOf(KvNode node)
    {
        var lagMs = 0L;
        for (var partition = 0; partition < node.Topology.PartitionCount; partition++)
        {
            if (node.StatusOf(new PartitionId((ushort)partition)) is { } status && status.Read().Role != RaftRole.Leader)
                lagMs = Math.Max(lagMs, Staleness.BoundMs(status.BaseNs(), s_clock.BootTimeNs) ?? 0);
        }

        return (uint)Math.Min(lagMs, uint.MaxValue);
    }
}
