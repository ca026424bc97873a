using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Hosting;

/// <summary>What merely is, read when somebody asks for metrics.</summary>
internal static class MetricsSource
{
    public static NodeSample Of(NodeHost host, IClock clock)
    {
        var totals = host.Lifecycle.FormerTotals;
        var figures = host.Node is { } node ? Of(node, clock) with { Totals = totals + TotalsOf(node) } : NodeSample.None with { Totals = totals };
        return figures with { Connections = host.Connections, FramesReceived = host.FramesReceived, FramesSent = host.FramesSent, AccessRefusals = host.AccessRefusals };
    }

    public static NodeTotals TotalsOf(KvNode node)
    {
        var (counters, storage) = (node.Counters, node.Storage.ReadStatistics());
        return new NodeTotals
        {
            Elections = counters.Elections,
            LeaderChanges = counters.LeaderChanges,
            DetachedTaken = counters.DetachedTaken,
            Salvaged = counters.Salvaged,
            Merged = counters.Merged,
            Superseded = counters.Superseded,
            Repeated = counters.Repeated,
            PartitionHalts = counters.PartitionHalts,
            ScrubbedBytes = counters.ScrubbedBytes,
            PartitionsCompared = counters.PartitionsCompared,
            DifferentReplicas = counters.DifferentReplicas,
            OverloadRejections = counters.OverloadRejections,
            RaftMessagesDropped = counters.RaftMessagesDropped,
            WriteStallNs = counters.WriteStallNs,
            SnapshotsSent = counters.SnapshotsSent,
            SnapshotsInstalled = counters.SnapshotsInstalled,
            Flushes = storage.Flushes,
            FlushedBytes = storage.FlushedBytes,
            Compactions = storage.Compactions,
            CompactedBytes = storage.CompactedBytes,
            CacheHits = storage.CacheHits,
            CacheMisses = storage.CacheMisses,
            Corruptions = storage.Corruptions,
        };
    }

    private static NodeSample Of(KvNode node, IClock clock)
    {
        var (oldest, report) = (node.OldestAtRiskNs, node.Report());
        return new NodeSample
        {
            WalBytes = node.Wal.SizeBytes,
            Peers = LagOf(node),
            Cluster = node.Health,
            AtRiskWrites = node.Counters.AtRiskWrites,
            AtRiskBytes = node.Counters.AtRiskBytes,
            AtRiskOldestSeconds = oldest == 0 ? 0 : Math.Max(0, clock.BootTimeNs - oldest) / 1e9,
            PartitionsByRole = RolesOf(node),
            Condition = node.ConditionOf(node.Self),
            Partitions = node.Topology.PartitionCount,
            ClockSkewSeconds = node.SkewMs / 1e3,
            RolledBackNodes = report.RolledBack.Count,
            AwaitsAdmission = report.State == NodeState.Cloned,
            ExpiryDelaySeconds = report.ExpiryDelayMs / 1e3,
            DetachedWrites = node.Counters.DetachedWrites,
            DetachedOldestSeconds = report.DetachedOldestMs / 1e3,
            DetachedBytes = node.Counters.DetachedBytes,
            PartitionsHalted = node.HaltedCount,
            NotComparedForSeconds = node.Counters.NotComparedForNs / 1e9,
            GcHorizonAgeSeconds = node.Counters.GcHorizonAgeNs / 1e9,
            Storage = node.Storage.ReadStatistics(),
        };
    }

    private static Dictionary<string, int> RolesOf(KvNode node)
    {
        var roles = new Dictionary<string, int> { ["primary"] = 0, ["replica"] = 0, ["candidate"] = 0, ["learner"] = 0 };
        for (var i = 0; i < node.Topology.PartitionCount; i++)
        {
            if (node.StatusOf(new PartitionId((ushort)i)) is not { } status) continue;
            roles[status.Read().Role switch
            {
                RaftRole.Leader => "primary",
                RaftRole.Follower => "replica",
                RaftRole.Learner => "learner",
                _ => "candidate",
            }]++;
        }

        return roles;
    }

    private static List<PeerLag> LagOf(KvNode node)
    {
        var lags = new List<PeerLag>();
        foreach (var (peer, lag) in node.ReplicationLag())
            lags.Add(new PeerLag(node.Topology.NameOf(peer), lag.Entries, lag.Bytes, lag.Seconds, node.IsAlive(peer)));
        return lags;
    }
}
