using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Diagnostics;

/// <summary>The sources that the rows of <see cref="MetricTable"/> read at a scrape. The defaults describe a process in which no node runs.</summary>
internal sealed record NodeSample
{
    public static readonly NodeSample None = new();

    /// <summary>The source of counters: the running node and all earlier ones.</summary>
    public NodeTotals Totals { get; init; } = NodeTotals.None;

    /// <summary>The source of gauges: the running node alone.</summary>
    public NodeCounters Counters { get; init; } = new();

    public StatusReply Report { get; init; } = new() { State = NodeState.Starting };

    /// <summary>Null while no store is open.</summary>
    public StorageStatistics? Storage { get; init; }

    /// <summary>Null until the node has evaluated the cluster's health.</summary>
    public ClusterHealth? Cluster { get; init; }

    public IReadOnlyList<PeerLag> Peers { get; init; } = [];

    /// <summary>The number of replicas by role: primary, replica, candidate or learner.</summary>
    public IReadOnlyDictionary<string, int> PartitionsByRole { get; init; } = new Dictionary<string, int>();

    public int PartitionsHalted { get; init; }

    /// <summary>The age of the oldest fast write that no majority has yet, or 0 if there is none.</summary>
    public double AtRiskOldestSeconds { get; init; }

    public long Connections { get; init; }

    public long AccessRefusals { get; init; }

    internal long AuditDropped { get; init; }

    public long FramesReceived { get; init; }

    public long FramesSent { get; init; }

    /// <summary>The start time of the newest nightly snapshot on this host, or null if there is none.</summary>
    public DateTime? NewestSnapshot { get; init; }

    internal IReadOnlyList<TokenCounts> Tokens { get; init; } = [];

    internal IReadOnlyList<Expiry> Expiries { get; init; } = [];

    /// <summary>Sums the counts of all tokens, and keeps only the most urgent of their expiries.</summary>
    internal NodeSample WithoutTokenNames() => this with
    {
        Tokens = [.. Tokens.GroupBy(counts => counts.IsToken ? TokenCounts.Others : counts.Label, TokenCounts.Sum)],
        Expiries =
        [
            .. Expiries.Where(expiry => !expiry.IsToken),
            .. Expiries.Where(expiry => expiry.IsToken).OrderBy(expiry => (!expiry.Warns, expiry.EndsMs)).Take(1)
                .Select(expiry => expiry with { Name = TokenCounts.Others }),
        ],
    };

    internal ServiceCensus Services { get; init; } = ServiceCensus.None;

    internal BackupReport Backup { get; init; } = BackupReport.None;

    /// <summary>Samples a running node. <see cref="Totals"/> covers only this node.</summary>
    public static NodeSample Of(KvNode node, IClock clock) => new()
    {
        Totals = NodeTotals.Of(node),
        Counters = node.Counters,
        Report = node.Report(),
        Storage = node.Storage.ReadStatistics(),
        Cluster = node.Health,
        Peers = [.. node.ReplicationLag().Select(of => new PeerLag(
            node.Topology.NameOf(of.Peer), of.Lag.Entries, of.Lag.Bytes, of.Lag.Seconds, node.IsAlive(of.Peer)))],
        PartitionsByRole = RolesOf(node),
        Services = new(node.Coordinator.ServiceReports.Read([]).Reports),
        PartitionsHalted = node.HaltedCount,
        AtRiskOldestSeconds = node.OldestAtRiskNs is not 0 and var oldestNs ? Math.Max(0, clock.BootTimeNs - oldestNs) / 1e9 : 0,
    };

    private static Dictionary<string, int> RolesOf(KvNode node)
    {
        var roles = new Dictionary<string, int> { ["primary"] = 0, ["replica"] = 0, ["candidate"] = 0, ["learner"] = 0 };
        foreach (var partition in node.Topology.Partitions)
        {
            if (node.StatusOf(partition) is not { } status) continue;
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
}

/// <summary>How far a peer lags in the partitions that this node leads. Entries and bytes are sums; the time is the maximum.</summary>
internal readonly record struct PeerLag(string Peer, long Entries, long Bytes, double Seconds, bool IsUp);
