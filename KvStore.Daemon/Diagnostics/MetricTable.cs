using System.Globalization;
using KvStore.Core.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using static KvStore.Daemon.Diagnostics.SampledMetric;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// The name, help text and source of every metric that is read at a scrape. A new counter is a field of <see cref="NodeCounters"/> and
/// one row here. Released names, types and labels must not change.
/// </summary>
internal static class MetricTable
{
    private static readonly (NodeCondition Flag, string Name)[] s_conditions =
    [
        (NodeCondition.DiskFull, "disk_full"), (NodeCondition.SlowDisk, "slow_disk"), (NodeCondition.Starved, "starved"),
        (NodeCondition.Leaving, "leaving"), (NodeCondition.ClockWrong, "clock_wrong"), (NodeCondition.Drained, "drained"),
        (NodeCondition.SlowerDisk, "slower_disk"),
    ];

    public static IEnumerable<SampledMetric> Rows => [.. Cluster, .. Replication, .. FastWrites, .. Maintenance, .. Clients, .. Coordination, .. Storage];

    /// <summary>The health gauges have no series until the node has evaluated the cluster, because 0 would mean healthy.</summary>
    private static SampledMetric[] Cluster =>
    [
        Gauge("kvd_cluster_health",
            "0 healthy: any one node may fail now; 1 degraded: a node is not healthy, or one more failure may do harm; "
            + "2 critical: some requests are refused.",
            s => (int?)s.Cluster?.Level),
        Gauge("kvd_survived_losses_ratio",
            "Share of the live nodes, zones or pairs of nodes whose loss would stop no partition. 1: any may fail.",
            ["loss"], s => s.Cluster is { } cluster ? SurvivedLosses(cluster) : []),
        Gauge("kvd_absent_nodes", "Members whose replicas a rebuild has given to other nodes.",
            s => s.Cluster?.Topology.Members.Count(member => member.IsAbsent)),
        Gauge("kvd_zone_missing_replicas",
            "Replicas that zones lack after a rebuild. Their partitions lie in fewer zones than the members allow.",
            s => s.Cluster?.ZoneGaps.Sum(gap => gap.Partitions)),
        Gauge("kvd_partitions_without_primary", "Partitions without a primary, as this node sees it. They accept no strong writes.",
            s => s.Cluster?.WithoutPrimary),
        Gauge("kvd_moves_paused", "1 while 'kvctl op pause' suspends replica moves, including those away from a dead node.",
            s => s.Cluster is { } cluster ? OneIf(cluster.Topology.IsPaused) : null),
        Gauge("kvd_node_state", "1 for the state that each member is in.", ["node", "state"],
            s => s.Cluster?.Members.Select(member => new Series(1, member.Member.Name, member.State.Name())) ?? []),
        Gauge("kvd_node_condition", "1 while the condition makes this node less fit to be a primary, else 0.", ["condition"],
            s => s_conditions.Select(condition => new Series(OneIf(s.Report.Condition.HasFlag(condition.Flag)), condition.Name))),
        Gauge("kvd_peer_up", "1 if this node receives heartbeats from the peer, else 0.", ["peer"], PerPeer(peer => OneIf(peer.IsUp))),
        Gauge("kvd_partitions", "Partitions of the cluster.", s => s.Report.PartitionCount),
        Gauge("kvd_clock_skew_seconds", "How far this node's clock is ahead of the cluster time.", s => s.Report.SkewMs / 1e3),
        Gauge("kvd_expiry_delay_seconds", "How late new records may expire, because the log's time is ahead or clocks disagree; 0 if on time.",
            s => s.Report.ExpiryDelayMs / 1e3),
        Gauge("kvd_rolled_back_nodes",
            "Nodes that took part on an old copy of their data, until 'kvctl cluster acknowledge' clears them.",
            s => s.Report.RolledBack.Count),
        Gauge("kvd_awaiting_admission", "1 while this node runs on a cloned directory and waits to be admitted.",
            s => OneIf(s.Report.State == NodeState.Cloned)),
    ];

    private static SampledMetric[] Replication =>
    [
        Gauge("kvd_partition_role", "Partitions on this node by role.", ["role"], s => s.PartitionsByRole.Select(role => new Series(role.Value, role.Key))),
        Counter("kvd_elections_total", "Elections started by replicas on this node.", s => s.Totals.Sum(c => c.Elections)),
        Counter("kvd_leader_changes_total", "Leader changes seen by replicas on this node.", s => s.Totals.Sum(c => c.LeaderChanges)),
        Counter("kvd_leader_transfers_total", "Primaries that this node has transferred to another.", ["reason"],
            s => TransferReasons.All
                .Select(why => new Series(s.Totals.Sum(c => c.Transfers.TotalOf(why)), why.Label()))),
        Gauge("kvd_replication_lag_entries", "Log entries that a peer's replicas do not have yet, over all partitions that this node leads.", ["peer"],
            PerPeer(peer => peer.Entries)),
        Gauge("kvd_replication_lag_bytes", "Bytes of the log entries that a peer's replicas do not have yet.", ["peer"], PerPeer(peer => peer.Bytes)),
        Gauge("kvd_replication_lag_seconds", "Age of the oldest entry that one of a peer's replicas does not have yet.", ["peer"],
            PerPeer(peer => peer.Seconds)),
        Counter("kvd_raft_messages_dropped_total", "Raft messages dropped because a queue was full; Raft sends them again.",
            s => s.Totals.Sum(c => c.RaftMessagesDropped)),
        Counter("kvd_snapshot_sent_total", "Raft snapshots sent to other nodes.", s => s.Totals.Sum(c => c.SnapshotsSent)),
        Counter("kvd_snapshot_installed_total", "Raft snapshots installed on this node.", s => s.Totals.Sum(c => c.SnapshotsInstalled)),
        Gauge("kvd_partitions_halted", "Replicas on this node that are halted at a corrupt record or need a newer release.", s => s.PartitionsHalted),
        Counter("kvd_partition_halts_total", "Times that a replica on this node halted at a corrupt record or needed a newer release.",
            s => s.Totals.Sum(c => c.PartitionHalts)),
    ];

    private static SampledMetric[] FastWrites =>
    [
        Gauge("kvd_at_risk_writes", "Fast writes acknowledged here and not yet on a majority.", s => s.Counters.AtRiskWrites),
        Gauge("kvd_at_risk_bytes", "Bytes of fast writes acknowledged here and not yet on a majority.", s => s.Counters.AtRiskBytes),
        Gauge("kvd_at_risk_oldest_seconds", "Age of the oldest fast write not yet on a majority; 0 if none.", s => s.AtRiskOldestSeconds),
        Gauge("kvd_detached_writes", "Fast writes that only this node has, and that wait to be merged.", s => s.Counters.DetachedWrites),
        Gauge("kvd_detached_bytes", "Bytes of fast writes that only this node has.", s => s.Counters.DetachedBytes),
        Gauge("kvd_detached_oldest_seconds", "Age of the oldest write that waits to be merged; 0 if none.", s => s.Report.DetachedOldestMs / 1e3),
        Counter("kvd_detached_taken_total", "Fast writes that this node has kept to merge later.", ["cause"],
            s => [new(s.Totals.Sum(c => c.DetachedTaken), "cut_off"), new(s.Totals.Sum(c => c.Salvaged), "salvaged")]),
        Counter("kvd_merges_total",
            "Unreplicated fast writes that this node, as primary, was asked to merge.", ["result"], s =>
        [
            new(s.Totals.Sum(c => c.Merged), "merged"), new(s.Totals.Sum(c => c.Superseded), "superseded"), new(s.Totals.Sum(c => c.Repeated), "repeat"),
        ]),
    ];

    private static SampledMetric[] Maintenance =>
    [
        Counter("kvd_scrub_bytes_total", "Bytes that scrubs have read on this node.", s => s.Totals.Sum(c => c.ScrubbedBytes)),
        Counter("kvd_partitions_compared_total", "Scrubs led by this node in which all replicas of a partition were equal.",
            s => s.Totals.Sum(c => c.PartitionsCompared)),
        Counter("kvd_different_replicas_total", "Replicas that differed from others although no file was corrupt: a bug in kvd.",
            s => s.Totals.Sum(c => c.DifferentReplicas)),
        Gauge("kvd_not_compared_seconds", "Longest time without a successful scrub, over the partitions that this node leads.",
            s => s.Counters.NotComparedForNs / 1e9),
        Gauge("kvd_floor_age_seconds",
            "Longest time that tombstones have waited for garbage collection in a partition led by this node. "
            + "See kvctl gc why.",
            s => s.Counters.GcHorizonAgeNs / 1e9),
        Gauge("kvd_snapshot_newest_timestamp_seconds", "Start time of the newest nightly snapshot on this host, since the Unix epoch.",
            s => (s.NewestSnapshot - DateTime.UnixEpoch)?.TotalSeconds),
        Gauge("kvd_restore_point_newest_timestamp_seconds",
            "Time of the newest usable restore point, since the Unix epoch, or 0. Only on a host with increments.",
            s => s.Backup.HasIncrements ? s.Backup.TimeMs / 1000.0 : null),
        Gauge("kvd_backup_copy_timestamp_seconds",
            "Time of the last successful copy of backups, since the Unix epoch, or 0. "
            + "Only on a host that uploads backups.",
            s => s.Backup.Copy?.TimeMs / 1000.0),
        Gauge("kvd_backup_problem",
            "1 if this host's restore points are missing, corrupt, unreadable or dated in the future.",
            s => s.Backup.Problem.Length > 0 ? 1 : 0),
    ];

    private static SampledMetric[] Clients =>
    [
        Gauge("kvd_connections", "Open client connections, and connections that are still in their handshake.", s => s.Connections),
        Counter("kvd_frames_total", "Frames received and sent.", ["direction"], s => [new(s.FramesReceived, "in"), new(s.FramesSent, "out")]),
        TokenCounter(
            "kvd_token_requests_total",
            "Requests that clients have sent to this node. Beyond 100 valid tokens, further ones count as (other).",
            counts => counts.Requests),
        TokenCounter(
            "kvd_token_errors_total",
            "Clients' requests to this node that have failed. A failed condition, or an absent key or lease, does not "
                + "count.",
            counts => counts.Errors),
        Counter("kvd_access_refusals_total", "Connections and requests refused because of their token or key.", s => s.AccessRefusals),
        Counter("kvd_audit_dropped_total", "Accesses to audited keys that the audit log has left out.",
            s => s.AuditDropped),
        Counter("kvd_overload_rejections_total", "Requests refused because a queue or a quota was full.", s => s.Totals.Sum(c => c.OverloadRejections)),
        Counter("kvd_refusals_total", "Requests refused as overloaded, by the limit that refused them.", ["cause"],
            s => OverloadCause.All.Select(cause => new Series(s.Totals.Sum(c => c.Refusals[cause.Number]), cause.Name))),
    ];

    private static SampledMetric[] Coordination =>
    [
        Gauge("kvd_watchers", "Watchers that this node serves. A watch counts at each node that leads one of its partitions. "
            + "HTTP waits that share a watch count once.", s => s.Counters.Watchers),
        Gauge("kvd_watch_feeds", "Prefixes and keys that were watched on this node within the last minute.", s => s.Counters.Feeds),
        Gauge("kvd_watch_feed_bytes", "Memory of the changes that this node keeps for watchers.", s => s.Counters.FeedBytes),
        Counter("kvd_watch_gaps_total", "Times that a watcher had to list a partition again, after a failover or because it was too slow.",
            s => s.Totals.Sum(c => c.WatchGaps)),
        Gauge("kvd_services",
            "Processes of services by the state that they last reported: trial, current, behind, rejected, stopped or "
            + "exited. A running process counts as silent after 15 s without a report. "
            + "Each node counts the whole cluster's processes.",
            ["state"], s => Enum.GetValues<ServiceState>()
                .Select(state => new Series(s.Services.In(state).Count(), $"{state}".ToLowerInvariant()))),
        Gauge("kvd_services_unsaved", "Services that reported within 15 s that they cannot write their fallback files.",
            s => s.Services.Unsaved.Count()),
        Gauge("kvd_services_stalled",
            "Services of 'kvctl watch' whose command is still running a minute after a later change.",
            s => s.Services.Stalled.Count()),
        Gauge("kvd_leases", "Leases, including those of locks, in the partitions that this node leads.", s => s.Counters.Leases),
        Gauge("kvd_system_bytes", "Bytes of the histories, the conflict journal and long-lived idempotency ids in the partitions that this node leads.",
            ["kind"], s =>
            [
                new Series(s.Report.Usage.HistoryBytes, "history"),
                new Series(s.Report.Usage.KeyHistoryBytes, "key_history"),
                new Series(s.Report.Usage.JournalBytes, "conflicts"),
                new Series(s.Report.Usage.IdBytes, "ids"),
            ]),
        Gauge("kvd_limit_warnings",
            "Nearly reached limits on leases, history, conflicts or idempotency ids, in the partitions that this node "
            + "leads.",
            s => s.Report.Usage.Warnings.Count),
        Counter("kvd_leases_expired_total", "Leases that this node revoked as primary, because they were not renewed in time.",
            s => s.Totals.Sum(c => c.LeasesExpired)),
    ];

    /// <summary>The engine's gauges have no series while no store is open, because 0 free bytes would mean a full disk.</summary>
    private static SampledMetric[] Storage =>
    [
        Gauge("kvd_wal_size_bytes", "Size of the WAL's files, recycled ones included.", s => s.Report.WalBytes),
        Gauge("kvd_memtable_bytes", "Memory of writes that are not yet in tables.", s => s.Storage?.MemTableBytes),
        Gauge("kvd_sstable_files", "Table files by level.", ["level"], PerLevel(level => level.Tables)),
        Gauge("kvd_sstable_bytes", "Bytes of table files by level.", ["level"], PerLevel(level => level.Bytes)),
        Counter("kvd_flush_total", "Memtables written to level 0.", s => s.Totals.SumOfStorage(e => e.Flushes)),
        Counter("kvd_flush_bytes_total", "Bytes written to level 0.", s => s.Totals.SumOfStorage(e => e.FlushedBytes)),
        Counter("kvd_compaction_total", "Completed compactions.", s => s.Totals.SumOfStorage(e => e.Compactions)),
        Counter("kvd_compaction_bytes_total", "Bytes that compactions wrote.", s => s.Totals.SumOfStorage(e => e.CompactedBytes)),
        Gauge("kvd_write_amplification", "Bytes written to tables for each byte flushed, since the start; the WAL is not counted.",
            s => s.Storage?.WriteAmplification),
        Gauge("kvd_read_amplification", "Sorted runs that a read may have to search: tables of level 0, and levels that are not empty.",
            s => s.Storage?.ReadAmplification),
        Gauge("kvd_space_amplification",
            "Bytes of all tables divided by their live bytes, as sampled every ten minutes; at most 128.",
            s => s.Storage?.SpaceAmplification),
        Gauge("kvd_managed_heap_bytes", "Objects on the managed heap after the last garbage collection.", _ => ManagedHeap.LiveBytes),
        Gauge("kvd_block_cache_bytes", "Memory of cached blocks.", s => s.Storage?.CacheBytes),
        Counter("kvd_block_cache_hits_total", "Blocks found in the cache.", s => s.Totals.SumOfStorage(e => e.CacheHits)),
        Counter("kvd_block_cache_misses_total", "Blocks read from files.", s => s.Totals.SumOfStorage(e => e.CacheMisses)),
        Counter("kvd_corruptions_total", "Corrupt blocks and files detected.", s => s.Totals.Corruptions),
        Gauge("kvd_damaged_tables", "Corrupt table files that are not replaced yet.", s => s.Storage?.CorruptTables),
        Gauge("kvd_free_space_bytes", "Free space on the data disk, as of the last second.", s => s.Storage?.FreeSpaceBytes),
        Gauge("kvd_write_pressure", "0 writes are not throttled; 1 throttled; 2 stalled; 3 refused as disk_full.",
            s => (int?)s.Storage?.Pressure),
        Counter("kvd_write_stall_seconds_total", "Time that writes were stalled because flush or compaction was behind, summed over all writes.",
            s => s.Totals.Sum(c => c.WriteStallNs) / 1e9),
        ExpiryGauge("kvd_credential_expiry_timestamp_seconds", "When a token or an operator's certificate expires.", expiry => expiry.EndsMs / 1e3),
        ExpiryGauge("kvd_credential_expiring", "1 if a token in use or a certificate expires soon, or has expired.", expiry => OneIf(expiry.Warns)),
    ];

    private static IEnumerable<Series> SurvivedLosses(ClusterHealth cluster)
    {
        // After each change of the topology, the primaries need a moment to report their voters.
        var survival = cluster.Survival;
        if (!survival.IsKnown && cluster.Level == HealthLevel.Healthy) yield break;
        yield return Share(survival.Nodes, "node");
        yield return Share(survival.Pairs, "pair");
        if (survival.HasZones) yield return Share(survival.Zones, "zone");

        static Series Share((int Survived, int All) losses, string kind) =>
            new((double)losses.Survived / Math.Max(1, losses.All), kind);
    }

    private static int OneIf(bool isTrue) => isTrue ? 1 : 0;

    private static Func<NodeSample, IEnumerable<Series>> PerPeer(Func<PeerLag, double> read) => s => s.Peers.Select(peer => new Series(read(peer), peer.Peer));

    private static Func<NodeSample, IEnumerable<Series>> PerLevel(Func<LevelStatistics, double> read) =>
        s => s.Storage?.Levels.Select((level, number) => new Series(read(level), number.ToString(CultureInfo.InvariantCulture))) ?? [];

    private static SampledMetric ExpiryGauge(string name, string help, Func<Expiry, double> read) =>
        Gauge(name, help, ["kind", "name"],
            s => s.Expiries.Select(expiry => new Series(read(expiry), expiry.IsToken ? "token" : "certificate", expiry.Name)));

    private static SampledMetric TokenCounter(string name, string help, Func<TokenCounts, long> read) =>
        new(name, help, IsCounter: true, ["token"], s => s.Tokens.Select(token => new Series(read(token), token.Label)))
        {
            HasTransientSeries = true,
        };
}
