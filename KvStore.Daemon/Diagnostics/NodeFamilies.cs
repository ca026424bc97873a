using KvStore.Protocol.Messages;
using Prometheus;

namespace KvStore.Daemon.Diagnostics;

/// <summary>The metric families that are read from <see cref="NodeSample"/> at a scrape. One caller at a time.</summary>
internal sealed class NodeFamilies(IMetricFactory factory)
{
    private static readonly (NodeCondition, string)[] Conditions =
        [(NodeCondition.DiskFull, "disk_full"), (NodeCondition.SlowDisk, "slow_disk"), (NodeCondition.Starved, "starved"), (NodeCondition.Leaving, "leaving"), (NodeCondition.ClockWrong, "clock_wrong"),
            (NodeCondition.Drained, "drained")];

    private readonly Gauge _walBytes = factory.CreateGauge("kvd_wal_size_bytes", "Size of the log's files, recycled ones included.");
    private readonly Gauge _lagEntries = factory.CreateGauge("kvd_replication_lag_entries", "Log entries that a peer's replicas do not have yet, over all partitions that this node leads.", ["peer"]);
    private readonly Gauge _lagBytes = factory.CreateGauge(
        "kvd_replication_lag_bytes", "Bytes of the log entries that a peer's replicas do not have yet.", ["peer"]);
    private readonly Gauge _lagSeconds = factory.CreateGauge("kvd_replication_lag_seconds", "Age of the oldest entry that one of a peer's replicas does not have yet.", ["peer"]);
    private readonly Gauge _atRiskWrites = factory.CreateGauge("kvd_at_risk_writes", "Fast writes acknowledged here and not yet on a majority.");
    private readonly Gauge _atRiskBytes = factory.CreateGauge("kvd_at_risk_bytes", "Bytes of fast writes acknowledged here and not yet on a majority.");
    private readonly Gauge _atRiskOldest = factory.CreateGauge("kvd_at_risk_oldest_seconds", "Age of the oldest fast write not yet on a majority; 0 if none.");
    private readonly Gauge _roles = factory.CreateGauge("kvd_partition_role", "Partitions on this node by role.", ["role"]);
    private readonly Gauge _condition = factory.CreateGauge("kvd_node_condition", "1 while this keeps the node from leading as well as others could, else 0.", ["condition"]);
    private readonly Gauge _partitions = factory.CreateGauge("kvd_partitions", "Partitions of the cluster.");
    private readonly Gauge _peerUp = factory.CreateGauge("kvd_peer_up", "1 if this node hears the peer, else 0.", ["peer"]);
    private readonly Gauge _clockSkew = factory.CreateGauge("kvd_clock_skew_seconds", "How far this node's clock is ahead of what most clocks of the cluster say.");
    private readonly Gauge _expiryDelay = factory.CreateGauge("kvd_expiry_delay_seconds", "By how much new records may expire too late, because the log is ahead or two clocks differ; 0 if they expire in time.");
    private readonly Gauge _rolledBack = factory.CreateGauge("kvd_rolled_back_nodes", "Nodes that took part on an old copy of their data, until an operator acknowledges it.");
    private readonly Gauge _awaitsAdmission = factory.CreateGauge("kvd_awaiting_admission", "1 while this node runs on a cloned directory and waits to be admitted.");
    private readonly Counter _elections = factory.CreateCounter("kvd_elections_total", "Elections that a replica here stood in.");
    private readonly Counter _leaderChanges = factory.CreateCounter("kvd_leader_changes_total", "How often a replica here learned of another leader.");
    private readonly Gauge _detachedWrites = factory.CreateGauge("kvd_detached_writes", "Fast writes that only this node has, and that wait to be merged.");
    private readonly Gauge _detachedBytes = factory.CreateGauge("kvd_detached_bytes", "Bytes of fast writes that only this node has.");
    private readonly Gauge _detachedOldest = factory.CreateGauge("kvd_detached_oldest_seconds", "Age of the oldest write that waits to be merged; 0 if none.");
    private readonly Counter _detachedTaken = factory.CreateCounter("kvd_detached_taken_total", "Fast writes that became detached on this node.", ["cause"]);
    private readonly Counter _fastWritesCut = factory.CreateCounter(
        "kvd_fast_writes_cut_total", "Deprecated: the same as kvd_detached_taken_total with the cause salvaged. These writes are merged, not lost.");
    private readonly Counter _merges = factory.CreateCounter("kvd_merges_total", "Merges that this node decided as a primary, by result.", ["result"]);
    private readonly Gauge _partitionsHalted = factory.CreateGauge("kvd_partitions_halted", "Replicas on this node that stand still: at a damaged record, or because they need a newer release.");
    private readonly Counter _partitionHalts = factory.CreateCounter("kvd_partition_halts_total", "How often a replica here halted, at a damaged record or for want of a newer release.");
    private readonly Counter _scrubbedBytes = factory.CreateCounter("kvd_scrub_bytes_total", "Bytes of replicas on this node that were read to find damage and differences.");
    private readonly Counter _partitionsCompared = factory.CreateCounter("kvd_partitions_compared_total", "Comparisons led by this node in which all replicas of a partition were equal.");
    private readonly Counter _differentReplicas = factory.CreateCounter("kvd_different_replicas_total", "Replicas that differed from others though no file was damaged: a bug in kvd.");
    private readonly Gauge _notCompared = factory.CreateGauge("kvd_not_compared_seconds", "For how long the replicas of a partition led by this node have not been compared: the longest of these times.");
    private readonly Gauge _gcHorizonAge = factory.CreateGauge("kvd_floor_age_seconds", "For how long deleted records of a partition led by this node have had to stay on the disks: the longest of these times. See kvctl gc why.");
    private readonly Gauge _connections = factory.CreateGauge("kvd_connections", "Client connections that are open, and those of either kind that have not said yet who they are.");
    private readonly Counter _frames = factory.CreateCounter("kvd_frames_total", "Frames received and sent.", ["direction"]);
    private readonly Counter _accessRefusals = factory.CreateCounter("kvd_access_refusals_total", "Connections and requests refused because of their token or key.");
    private readonly Counter _overloadRejections = factory.CreateCounter("kvd_overload_rejections_total", "Requests refused because a queue or a quota was full.");
    private readonly Counter _raftMessagesDropped = factory.CreateCounter("kvd_raft_messages_dropped_total", "Messages between replicas that were dropped because too many waited; they are sent again.");
    private readonly Counter _writeStalls = factory.CreateCounter("kvd_write_stall_seconds_total", "For how long writes were held up because flush or compaction was behind, over all writes.");
    private readonly Counter _snapshotsSent = factory.CreateCounter("kvd_snapshot_sent_total", "Snapshots sent to replicas that were behind the log.");
    private readonly Counter _snapshotsInstalled = factory.CreateCounter("kvd_snapshot_installed_total", "Snapshots installed here.");
    private readonly Gauge _newestSnapshot = factory.CreateGauge(
        "kvd_snapshot_newest_timestamp_seconds", "When the newest nightly snapshot on this host was begun, since the epoch.", new GaugeConfiguration { SuppressInitialValue = true });
    private readonly HealthFamilies _health = new(factory);
    private readonly StorageFamilies _storage = new(factory);

    public void Update(NodeSample figures)
    {
        var totals = figures.Totals;
        _walBytes.Set(figures.WalBytes);
        UpdatePeers(figures.Peers);
        _atRiskWrites.Set(figures.AtRiskWrites);
        _atRiskBytes.Set(figures.AtRiskBytes);
        _atRiskOldest.Set(figures.AtRiskOldestSeconds);
        foreach (var (role, count) in figures.PartitionsByRole) _roles.WithLabels(role).Set(count);
        RemoveAbsent(_roles, figures.PartitionsByRole.Keys);
        foreach (var (condition, name) in Conditions) _condition.WithLabels(name).Set(figures.Condition.HasFlag(condition) ? 1 : 0);
        _partitions.Set(figures.Partitions);
        _clockSkew.Set(figures.ClockSkewSeconds);
        _expiryDelay.Set(figures.ExpiryDelaySeconds);
        _rolledBack.Set(figures.RolledBackNodes);
        _awaitsAdmission.Set(figures.AwaitsAdmission ? 1 : 0);
        _elections.IncTo(totals.Elections);
        _leaderChanges.IncTo(totals.LeaderChanges);
        _detachedWrites.Set(figures.DetachedWrites);
        _detachedBytes.Set(figures.DetachedBytes);
        _detachedOldest.Set(figures.DetachedOldestSeconds);
        _detachedTaken.WithLabels("cut_off").IncTo(totals.DetachedTaken);
        _detachedTaken.WithLabels("salvaged").IncTo(totals.Salvaged);
        _fastWritesCut.IncTo(totals.Salvaged);
        _merges.WithLabels("merged").IncTo(totals.Merged);
        _merges.WithLabels("superseded").IncTo(totals.Superseded);
        _merges.WithLabels("repeat").IncTo(totals.Repeated);
        _partitionsHalted.Set(figures.PartitionsHalted);
        _partitionHalts.IncTo(totals.PartitionHalts);
        _scrubbedBytes.IncTo(totals.ScrubbedBytes);
        _partitionsCompared.IncTo(totals.PartitionsCompared);
        _differentReplicas.IncTo(totals.DifferentReplicas);
        _notCompared.Set(figures.NotComparedForSeconds);
        _gcHorizonAge.Set(figures.GcHorizonAgeSeconds);
        _connections.Set(figures.Connections);
        _frames.WithLabels("in").IncTo(figures.FramesReceived);
        _frames.WithLabels("out").IncTo(figures.FramesSent);
        _accessRefusals.IncTo(figures.AccessRefusals);
        _overloadRejections.IncTo(totals.OverloadRejections);
        _raftMessagesDropped.IncTo(totals.RaftMessagesDropped);
        _writeStalls.IncTo(totals.WriteStallNs / 1e9);
        _snapshotsSent.IncTo(totals.SnapshotsSent);
        _snapshotsInstalled.IncTo(totals.SnapshotsInstalled);
        if (figures.NewestSnapshot is { } begun) _newestSnapshot.Set((begun - DateTime.UnixEpoch).TotalSeconds);
        else _newestSnapshot.Unpublish();
        _health.Update(figures.Cluster);
        _storage.Update(figures.Storage, totals);
    }

    private void UpdatePeers(IReadOnlyList<PeerLag> peers)
    {
        foreach (var lag in peers)
        {
            _lagEntries.WithLabels(lag.Peer).Set(lag.Entries);
            _lagBytes.WithLabels(lag.Peer).Set(lag.Bytes);
            _lagSeconds.WithLabels(lag.Peer).Set(lag.Seconds);
            _peerUp.WithLabels(lag.Peer).Set(lag.IsUp ? 1 : 0);
        }

        // The last lag of a node that has left would otherwise be reported for ever.
        var names = peers.Select(p => p.Peer).ToList();
        foreach (var family in new[] { _lagEntries, _lagBytes, _lagSeconds, _peerUp }) RemoveAbsent(family, names);
    }

    private static void RemoveAbsent(Gauge family, IEnumerable<string> present)
    {
        foreach (var labels in family.GetAllLabelValues().Where(l => !present.Contains(l[0])).ToList()) family.RemoveLabelled(labels);
    }
}
