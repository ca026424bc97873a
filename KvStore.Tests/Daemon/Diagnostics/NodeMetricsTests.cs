using System.Diagnostics;
using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Health;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

internal sealed class NodeMetricsTests
{
    private NodeMetrics _metrics = null!;

    private static StatusReply Report => NodeSample.None.Report;

    private static StorageStatistics Storage =>
        new(14, 0, 0, 19, 20, 21, [new(15, 100), new(16, 400)], 22, 1000, 23, 2000, 24, 26, 25, WritePressure.SlowDown);

    [SetUp]
    public void Create() => _metrics = new NodeMetrics("1.2.3");

    [TearDown]
    public void Dispose() => _metrics.Dispose();

    [Test]
    public void Every_family_is_there_before_anything_has_happened()
    {
        var text = Export();
        string[] families =
        [
            "request_duration_seconds", "request_latency_seconds", "wal_size_bytes", "wal_fsync_duration_seconds", "wal_batch_records",
            "replication_lag_entries", "replication_lag_bytes", "replication_lag_seconds", "at_risk_writes", "at_risk_bytes",
            "at_risk_oldest_seconds", "partition_role", "elections_total", "leader_changes_total", "detached_writes", "detached_bytes",
                "detached_taken_total", "merges_total", "connections",
            "frames_total", "overload_rejections_total", "memtable_bytes", "sstable_files", "build_info",
        ];
        foreach (var family in families) text.ShouldContain($"# TYPE kvd_{family} ");
        Series(text, "kvd_build_info{version=\"1.2.3\"}").ShouldBe("1");
        Series(text, "kvd_request_latency_seconds{quantile=\"0.999\"}").ShouldBe("NaN");
    }

    [Test]
    public void A_node_that_knows_of_no_cluster_does_not_say_that_one_is_healthy()
    {
        _metrics.ReadSamplesFrom(() => NodeSample.None);
        Export().Split('\n').ShouldNotContain(line => line.StartsWith("kvd_cluster_health", StringComparison.Ordinal)
            || line.StartsWith("kvd_partitions_without_primary", StringComparison.Ordinal));
        _metrics.ReadSamplesFrom(() => new NodeSample { Cluster = HealthSamples.Electing });
        Series(Export(), "kvd_cluster_health").ShouldBe("2");
        Series(Export(), "kvd_partitions_without_primary").ShouldBe("5");
        Series(Export(), "kvd_moves_paused").ShouldBe("0");
    }

    [Test]
    public void The_metrics_say_what_the_cluster_survives()
    {
        _metrics.ReadSamplesFrom(() => new NodeSample { Cluster = Reported.HealthOf(Reported.Cluster("abcabcabc")) });
        Ratios().ShouldBe(["1", "1", "0.75"]);
        var rebuilt = Reported.HealthOf(Reported.Rebuilt("abcabcabc", "n1 n4 n7"));
        _metrics.ReadSamplesFrom(() => new NodeSample { Cluster = rebuilt });
        Ratios().Take(2).ShouldBe(["1", "0"]);
        Series(Export(), "kvd_absent_nodes").ShouldBe("3");

        IEnumerable<string?> Ratios() => ((string[])["node", "zone", "pair"])
            .Select(loss => Series(Export(), $"kvd_survived_losses_ratio{{loss=\"{loss}\"}}"));
    }

    /// <summary>An alert on its age needs to know that there is none.</summary>
    [Test]
    public void The_newest_snapshot_has_a_time_while_it_is_there()
    {
        _metrics.ReadSamplesFrom(() => new NodeSample { NewestSnapshot = DateTime.UnixEpoch.AddSeconds(1_764_000_000) });
        Number(Export(), "kvd_snapshot_newest_timestamp_seconds").ShouldBe(1_764_000_000);
        _metrics.ReadSamplesFrom(() => new NodeSample());
        Export().Split('\n').ShouldNotContain(line => line.StartsWith("kvd_snapshot_newest_timestamp_seconds", StringComparison.Ordinal));
    }

    /// <summary>What `promtool check metrics` complains of.</summary>
    [Test]
    public void Names_and_labels_are_as_Prometheus_wants_them()
    {
        _metrics.ReadSamplesFrom(() => new NodeSample { Peers = [new PeerLag("n2", 2, 3, 4.5, IsUp: true)] });
        var lines = Export().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var types = lines.Where(l => l.StartsWith("# TYPE ", StringComparison.Ordinal)).Select(l => l.Split(' ')).ToDictionary(l => l[2], l => l[3]);
        lines.Count(l => l.StartsWith("# HELP ", StringComparison.Ordinal)).ShouldBe(types.Count);
        types.ShouldAllBe(t => t.Key.EndsWith("_total") == (t.Value == "counter"));
        lines.Where(l => l.Contains("{quantile=")).ShouldAllBe(l => types[l.Substring(0, l.IndexOf('{'))] == "summary");
    }

    [Test]
    public void The_process_is_described_under_the_names_that_dashboards_know()
    {
        var text = Export();
        Number(text, "process_resident_memory_bytes").ShouldBeGreaterThan(1 << 20);
        Number(text, "process_virtual_memory_bytes").ShouldBeGreaterThan(Number(text, "process_resident_memory_bytes"));
        Number(text, "process_cpu_seconds_total").ShouldBeGreaterThan(0);
        Number(text, "process_open_fds").ShouldBeInRange(3, Number(text, "process_max_fds"));
        Number(text, "process_start_time_seconds").ShouldBeInRange(1e9, DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
    }

    [Test]
    public void A_request_is_counted_under_its_labels_and_in_the_percentiles()
    {
        for (var i = 0; i < 99; i++) _metrics.ObserveRequest(RequestKind.Put, RequestMode.Strong, RequestResult.Ok, 1_000_000);
        _metrics.ObserveRequest(RequestKind.MultiGet, RequestMode.Quorum, RequestResult.Refused, 2_000_000_000);
        var text = Export();
        Series(text, "kvd_request_duration_seconds_count{op=\"put\",mode=\"strong\",result=\"ok\"}").ShouldBe("99");
        Series(text, "kvd_request_duration_seconds_bucket{op=\"put\",mode=\"strong\",result=\"ok\",le=\"0.0008\"}").ShouldBe("0");
        Series(text, "kvd_request_duration_seconds_bucket{op=\"put\",mode=\"strong\",result=\"ok\",le=\"0.0016\"}").ShouldBe("99");
        Series(text, "kvd_request_duration_seconds_count{op=\"multi_get\",mode=\"quorum\",result=\"refused\"}").ShouldBe("1");
        Number(text, "kvd_request_latency_seconds{quantile=\"0.5\"}").ShouldBe(0.001, tolerance: 0.00004);
        Number(text, "kvd_request_latency_seconds_count").ShouldBe(100);
        Number(text, "kvd_request_latency_seconds_sum").ShouldBe(2.099, tolerance: 0.000001);
        Number(text, "kvd_request_latency_seconds{quantile=\"0.999\"}").ShouldBe(2, tolerance: 0.07);
    }

    [Test]
    public void Every_label_combination_has_a_series_of_its_own()
    {
        var expected = 0;
        foreach (var op in Enum.GetValues<RequestKind>())
        {
            foreach (var mode in Enum.GetValues<RequestMode>())
            {
                foreach (var result in Enum.GetValues<RequestResult>())
                {
                    _metrics.ObserveRequest(op, mode, result, 1_000);
                    expected++;
                }
            }
        }

        Export().Split('\n')
            .Count(l => l.StartsWith("kvd_request_duration_seconds_count{", StringComparison.Ordinal) && l.EndsWith(" 1", StringComparison.Ordinal))
            .ShouldBe(expected);
    }

    [Test]
    public void A_sync_is_counted_with_its_records()
    {
        _metrics.ObserveWalSync(durationNs: 200_000, records: 7);
        var text = Export();
        Series(text, "kvd_wal_fsync_duration_seconds_count").ShouldBe("1");
        Series(text, "kvd_wal_batch_records_sum").ShouldBe("7");
        _metrics.WalSyncQuantileNs(0.95).ShouldBe(200_000, tolerance: 6_400);
    }

    [Test]
    public void Reads_and_writes_have_their_own_latency()
    {
        _metrics.ObserveRequest(RequestKind.Get, RequestMode.Quorum, RequestResult.Ok, 1_000_000);
        _metrics.ObserveRequest(RequestKind.Put, RequestMode.Fast, RequestResult.Ok, 9_000_000);
        _metrics.Advance();
        _metrics.Latency.ReadP99Us.ShouldBeInRange(1_000u, 1_032u);
        _metrics.Latency.WriteMedianUs.ShouldBeInRange(9_000u, 9_290u);
        _metrics.Advance();
        _metrics.Latency.ShouldBe(default);
    }

    [Test]
    public void Traffic_is_what_came_in_the_last_ten_seconds()
    {
        _metrics.ObserveRequest(RequestKind.Get, RequestMode.Local, RequestResult.NotFound, 1_000_000);
        _metrics.ObserveRequest(RequestKind.Put, RequestMode.Fast, RequestResult.ConditionFailed, 1_000_000);
        _metrics.ObserveRequest(RequestKind.Put, RequestMode.Strong, RequestResult.Ok, 1_000_000);
        _metrics.ObserveRequest(RequestKind.Scan, RequestMode.Quorum, RequestResult.Refused, 9_000_000);
        _metrics.ObserveRequest(RequestKind.Put, RequestMode.Strong, RequestResult.Unknown, 9_000_000);
        _metrics.Traffic.ShouldBe(Traffic.None);
        _metrics.Advance();
        var traffic = _metrics.Traffic;
        (traffic.Reads, traffic.Writes, traffic.Failures).ShouldBe((1u, 2u, 2u));
        traffic.MedianUs.ShouldBeInRange(1_000u, 1_032u);
        traffic.P99Us.ShouldBeInRange(9_000u, 9_290u);
        for (var i = 0; i < 6; i++) _metrics.Advance();
        _metrics.Traffic.ShouldBe(Traffic.None);
    }

    [Test]
    public void Samples_are_read_at_the_scrape_and_not_before()
    {
        var reads = 0;
        _metrics.ReadSamplesFrom(() => new NodeSample
        {
            Report = Report with { WalBytes = (ulong)++reads * 100 },
            Totals = NodeTotals.Of(new NodeCounters { Elections = reads }, Storage),
        });
        reads.ShouldBe(0);
        Series(Export(), "kvd_wal_size_bytes").ShouldBe("100");
        var text = Export();
        Series(text, "kvd_wal_size_bytes").ShouldBe("200");
        Series(text, "kvd_elections_total").ShouldBe("2");
    }

    [Test]
    public void Every_sampled_value_has_its_series()
    {
        var counters = new NodeCounters
        {
            AtRiskWrites = 5,
            AtRiskBytes = 6,
            Elections = 7,
            LeaderChanges = 8,
            Salvaged = 9,
            Superseded = 30,
            OverloadRejections = 13,
            RaftMessagesDropped = 28,
            WriteStallNs = 1_500_000_000,
            SnapshotsSent = 17,
            SnapshotsInstalled = 18,
            PartitionHalts = 27,
            ScrubbedBytes = 29,
            PartitionsCompared = 30,
            DifferentReplicas = 31,
            NotComparedForNs = 2_500_000_000,
        };
        counters.Transfers.Add("n2", TransferReason.HungDisk);
        _metrics.ReadSamplesFrom(() => new NodeSample
        {
            Report = Report with { WalBytes = 1 },
            Peers = [new PeerLag("n2", 2, 3, 4.5, IsUp: true)],
            AtRiskOldestSeconds = 0.5,
            PartitionsByRole = new Dictionary<string, int> { ["primary"] = 86 },
            Counters = counters,
            Totals = NodeTotals.Of(counters, Storage),
            Connections = 10,
            FramesReceived = 11,
            AccessRefusals = 71,
            FramesSent = 12,
            Storage = Storage,
            PartitionsHalted = 26,
        });
        var text = Export();
        Series(text, "kvd_wal_size_bytes").ShouldBe("1");
        Series(text, "kvd_damaged_tables").ShouldBe("26");
        Series(text, "kvd_scrub_bytes_total").ShouldBe("29");
        Series(text, "kvd_partitions_compared_total").ShouldBe("30");
        Series(text, "kvd_different_replicas_total").ShouldBe("31");
        Series(text, "kvd_not_compared_seconds").ShouldBe("2.5");
        Series(text, "kvd_replication_lag_entries{peer=\"n2\"}").ShouldBe("2");
        Series(text, "kvd_replication_lag_bytes{peer=\"n2\"}").ShouldBe("3");
        Series(text, "kvd_replication_lag_seconds{peer=\"n2\"}").ShouldBe("4.5");
        Series(text, "kvd_at_risk_writes").ShouldBe("5");
        Series(text, "kvd_at_risk_bytes").ShouldBe("6");
        Series(text, "kvd_at_risk_oldest_seconds").ShouldBe("0.5");
        Series(text, "kvd_partition_role{role=\"primary\"}").ShouldBe("86");
        Series(text, "kvd_elections_total").ShouldBe("7");
        Series(text, "kvd_raft_messages_dropped_total").ShouldBe("28");
        Series(text, "kvd_leader_transfers_total{reason=\"hung_disk\"}").ShouldBe("1");
        Series(text, "kvd_leader_transfers_total{reason=\"drain\"}").ShouldBe("0");
        Series(text, "kvd_leader_changes_total").ShouldBe("8");
        Series(text, "kvd_detached_taken_total{cause=\"salvaged\"}").ShouldBe("9");
        Series(text, "kvd_merges_total{result=\"superseded\"}").ShouldBe("30");
        Series(text, "kvd_access_refusals_total").ShouldBe("71");
        Series(text, "kvd_connections").ShouldBe("10");
        Series(text, "kvd_frames_total{direction=\"in\"}").ShouldBe("11");
        Series(text, "kvd_frames_total{direction=\"out\"}").ShouldBe("12");
        Series(text, "kvd_overload_rejections_total").ShouldBe("13");
        Series(text, "kvd_memtable_bytes").ShouldBe("14");
        Series(text, "kvd_sstable_files{level=\"0\"}").ShouldBe("15");
        Series(text, "kvd_partitions_halted").ShouldBe("26");
        Series(text, "kvd_partition_halts_total").ShouldBe("27");
        Series(text, "kvd_sstable_files{level=\"1\"}").ShouldBe("16");
        Series(text, "kvd_sstable_bytes{level=\"1\"}").ShouldBe("400");
        Series(text, "kvd_write_stall_seconds_total").ShouldBe("1.5");
        Series(text, "kvd_snapshot_sent_total").ShouldBe("17");
        Series(text, "kvd_snapshot_installed_total").ShouldBe("18");
        Series(text, "kvd_block_cache_bytes").ShouldBe("19");
        Series(text, "kvd_block_cache_hits_total").ShouldBe("20");
        Series(text, "kvd_block_cache_misses_total").ShouldBe("21");
        Series(text, "kvd_flush_total").ShouldBe("22");
        Series(text, "kvd_flush_bytes_total").ShouldBe("1000");
        Series(text, "kvd_compaction_total").ShouldBe("23");
        Series(text, "kvd_compaction_bytes_total").ShouldBe("2000");
        Series(text, "kvd_write_amplification").ShouldBe("3");
        Series(text, "kvd_read_amplification").ShouldBe("16");
        Series(text, "kvd_space_amplification").ShouldBe("1.25");
        Series(text, "kvd_corruptions_total").ShouldBe("24");
        Series(text, "kvd_free_space_bytes").ShouldBe("25");
        Series(text, "kvd_write_pressure").ShouldBe("1");
    }

    /// <summary>A process may run several nodes, one after the other.</summary>
    [Test]
    public void Every_total_of_a_node_is_added_to_that_of_the_one_before()
    {
        var counters = new NodeCounters();
        foreach (var field in typeof(NodeCounters).GetFields().Where(field => field.FieldType == typeof(long))) field.SetValue(counters, 21L);
        var node = NodeTotals.Of(counters, Storage);
        var (once, twice) = (Totals(node), Totals(node + node));
        once.Count(value => value > 0).ShouldBeGreaterThan(20);
        twice.ShouldBe(once.Select(value => 2 * value));

        static List<double> Totals(NodeTotals totals) =>
            [.. MetricTable.Rows.Where(row => row.IsCounter).SelectMany(row => row.Read(new NodeSample { Totals = totals })).Select(series => series.Value)];
    }

    /// <summary>An alert on free space would otherwise fire for each new or quarantined node.</summary>
    [Test]
    public void Without_a_store_there_are_totals_of_it_but_no_readings()
    {
        var none = Export().Split('\n').Where(IsOfStore).ToList();
        none.ShouldContain("kvd_corruptions_total 0");
        none.ShouldAllBe(line => line.Contains("_total "));
        _metrics.ReadSamplesFrom(() => new NodeSample { Storage = Storage });
        Series(Export(), "kvd_free_space_bytes").ShouldBe("25");
        _metrics.ReadSamplesFrom(() => NodeSample.None);
        Export().Split('\n').Where(IsOfStore).ShouldBe(none);

        static bool IsOfStore(string line) => line.Split(' ', '{')[0]
            is "kvd_free_space_bytes" or "kvd_write_pressure" or "kvd_memtable_bytes" or "kvd_sstable_files" or "kvd_sstable_bytes" or "kvd_corruptions_total";
    }

    /// <summary>Some series are taken away and set again at each scrape.</summary>
    [Test]
    [Slow]
    public async Task Scrapes_at_the_same_time_are_all_complete()
    {
        _metrics.ReadSamplesFrom(() => new NodeSample { Cluster = HealthSamples.Healthy });
        var scrapes = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(() => Enumerable.Range(0, 200).Select(_ => Export()).ToList())));
        foreach (var text in scrapes.SelectMany(texts => texts))
            text.Split('\n').Count(line => line.StartsWith("kvd_node_state{", StringComparison.Ordinal)).ShouldBe(3);
    }

    [Test]
    public void Each_condition_of_the_node_is_told_apart()
    {
        _metrics.ReadSamplesFrom(() => new NodeSample { Report = Report with { Condition = NodeCondition.SlowDisk } });
        var text = Export();
        Series(text, "kvd_node_condition{condition=\"slow_disk\"}").ShouldBe("1");
        Series(text, "kvd_node_condition{condition=\"disk_full\"}").ShouldBe("0");
        text.Split('\n').Count(l => l.StartsWith("kvd_node_condition{", StringComparison.Ordinal)).ShouldBe(Enum.GetValues<NodeCondition>().Length - 1);
    }

    [Test]
    public void A_peer_or_a_role_that_is_gone_is_no_longer_reported()
    {
        var roles = new Dictionary<string, int> { ["learner"] = 1 };
        _metrics.ReadSamplesFrom(() => new NodeSample { Peers = [new("n2", 1, 1, 1, IsUp: true)], PartitionsByRole = roles });
        Export().ShouldContain("n2");
        _metrics.ReadSamplesFrom(() => new NodeSample { Peers = [new("n3", 1, 1, 1, IsUp: true)] });
        var text = Export();
        text.ShouldNotContain("n2");
        text.ShouldNotContain("learner");
        text.ShouldContain("n3");
    }

    [Test]
    public void Nodes_in_one_process_have_registries_of_their_own()
    {
        using var other = new NodeMetrics("1.2.3");
        other.ObserveWalSync(1, 1);
        Series(Export(), "kvd_wal_batch_records_count").ShouldBe("0");
    }

    [Test]
    public void Observing_allocates_nothing()
    {
        ObserveOften(1_000);
        var before = GC.GetAllocatedBytesForCurrentThread();
        ObserveOften(10_000);
        (GC.GetAllocatedBytesForCurrentThread() - before).ShouldBe(0);
    }

    /// <summary>Printed, not asserted: a time depends on the machine and on who else uses it.</summary>
    [Test]
    public void The_cost_of_an_observation_is_shown()
    {
        const int rounds = 1_000_000;
        ObserveOften(rounds);
        var stopwatch = Stopwatch.StartNew();
        ObserveOften(rounds);
        TestContext.Out.WriteLine($"ObserveRequest: {stopwatch.Elapsed.TotalNanoseconds / rounds:F1} ns");
        Number(Export(), "kvd_request_duration_seconds_count{op=\"get\",mode=\"local\",result=\"ok\"}").ShouldBe(2 * rounds);
    }

    private void ObserveOften(int times)
    {
        for (var i = 0; i < times; i++) _metrics.ObserveRequest(RequestKind.Get, RequestMode.Local, RequestResult.Ok, 50_000 + i);
    }

    private string Export() => Encoding.UTF8.GetString(_metrics.ExportText().Span);

    private static string Series(string text, string series) =>
        text.Split('\n').Single(l => l.StartsWith(series + " ", StringComparison.Ordinal))[(series.Length + 1)..];

    private static double Number(string text, string series) => double.Parse(Series(text, series), System.Globalization.CultureInfo.InvariantCulture);
}
