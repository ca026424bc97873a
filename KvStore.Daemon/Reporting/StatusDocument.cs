using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting.Legacy;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The health of the cluster.</summary>
internal static class StatusDocument
{
    public const string Schema = "kvd.status/1";

    public const string Paused = "Replica moves are paused, so the data of a dead node is not re-replicated";
    public const string PausedAdvice = "To resume, run 'sudo kvctl op resume'.";
    public const string Restoring = "A restore of a snapshot has not finished, so the data may be incomplete";

    public const string RestoringAdvice = "Watches of the former cluster wait for it. If it was interrupted, repeat it with --merge --tokens.";

    private const string Reset = "\e[0m";

    public static DocumentWriter Json(ClusterHealth cluster)
    {
        var owns = RingShare.Of(cluster.Topology).ToDictionary(s => s.Member.Node, s => s.Owns);
        var point = NewestRestorePoint.Of(cluster);
        return new DocumentWriter(Schema, ok: true)
            .Text("cluster_id", ClusterIdText.Write(cluster.Topology.ClusterId))
            .Text("health", cluster.Word)
            .Text("sentence", cluster.Sentence)
            .Survival(cluster.Survival)
            .Optional("advice", cluster.Advice)
            .Wide("topology_version", cluster.Topology.Version)
            .Number("partitions", cluster.Topology.PartitionCount)
            .Number("without_primary", cluster.WithoutPrimary)
            .Flag("paused", cluster.Topology.IsPaused)
            .Preferences(cluster.Topology)
            .Number("feature_level", cluster.Topology.Level.Number)
            .Optional("upgrade", UpgradeNews.Of(cluster))
            .Texts("shared_hosts", SharedHosts.Of(cluster.Topology))
            .Moment("restore_point", (long?)point?.Report.TimeMs)
            .Number("restore_point_age_ms", (long?)point?.Report.AgeMs)
            .Text("restore_point_node", point?.Node)
            .Texts("backup_problems", BackupProblem.Of(cluster).Select(problem => problem.What))
            .List("nodes", cluster.Members, (item, member) => WriteMember(item, member, owns[member.Member.Node]))
            .Texts("operations", OpenOperations(cluster).Select(operation => operation.Id.ToString(CultureInfo.InvariantCulture)));
    }

    /// <param name="color">The reader is a terminal that shows colours.</param>
    public static string Text(ClusterHealth cluster, bool color)
    {
        var text = new StringBuilder(Headline(cluster, color)).Append(HumanText.Wrap(cluster.Survival.Sentence));
        StatusTable.AppendTo(text.Append('\n'), cluster);
        if (NewestRestorePoint.Of(cluster) is { } point && !BackupProblem.Mention(cluster, point))
            text.Append('\n').Append(HumanText.Wrap($"{point.Sentence}."));
        AppendOperations(text, cluster);
        foreach (var remark in Remarks(cluster)) text.Append('\n').Append(HumanText.Wrap(remark));
        return text.ToString();
    }

    /// <summary>Returns notes and advice for the operator, one paragraph each.</summary>
    public static IEnumerable<string> Remarks(ClusterHealth cluster) => RankedRemarks(cluster).Select(remark => remark.Text);

    /// <summary>The same in another order: the advice for the whole cluster, the findings by severity, and then the notes.</summary>
    public static IEnumerable<string> RemarksWorstFirst(ClusterHealth cluster) =>
        RankedRemarks(cluster).OrderByDescending(remark => remark.Severity).Select(remark => remark.Text);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The health of the cluster; unreachable nodes are listed too, with null for the fields that they report.",
        Fields());

    public static Field[] Fields() =>
    [
        new("cluster_id", Shape.Pattern(ClusterIdText.Pattern), "the cluster ID"),
        new(
            "health", Shape.OneOf("healthy", "degraded", "critical"),
            "healthy: any one node may fail; degraded: all requests are served, but a node is not healthy, "
            + "or another failure may cause an outage; critical: some requests are refused"),
        new("sentence", Shape.Text, "human-readable summary"),
        new("survival", SurvivalFields.Shape, "which further losses the present voters and the live nodes survive"),
        new("advice", Shape.Text.OrNull(), "advice for the whole cluster; null if the findings have it"),
        new("topology_version", Shape.Wide, "version of the topology"),
        new("partitions", Shape.Integer, "total number of partitions"),
        new("without_primary", Shape.Integer, "number of partitions without a primary"),
        new("paused", Shape.Flag, "whether 'op pause' has paused replica moves, including those away from a dead node"),
        LayoutFields.PreferredZones,
        new("feature_level", Shape.Integer, "the newest formats that nodes may write; rises some days after an upgrade"),
        new("upgrade", Shape.Text.OrNull(), "human-readable progress of an upgrade; null if there is none"),
        new("shared_hosts", Shape.List(Shape.Text), "human-readable: the hosts with so many nodes that their failure costs a quorum"),
        new("restore_point", Shape.Moment.OrNull(),
            "time of the newest usable restore point on a reachable node's host; null if there is none"),
        new("restore_point_age_ms", Shape.Integer.OrNull(), "its age"),
        new("restore_point_node", Shape.Text.OrNull(), "the node whose host has it"),
        new("backup_problems", Shape.List(Shape.Text),
            "human-readable: restore points that are missing, late or unusable"),
        new("nodes", Shape.List(Shape.Object(MemberFields())), "the members"),
        new("operations", Shape.List(Shape.Wide), "ids of operations in progress"),
    ];

    /// <summary>The health in a word and a sentence.</summary>
    /// <param name="color">The reader is a terminal that shows colours.</param>
    public static string Headline(ClusterHealth cluster, bool color)
    {
        var text = HumanText.Wrap($"{cluster.Word}: {cluster.Sentence}.");
        return color ? $"{Color(cluster.Level)}{cluster.Word}{Reset}{text[cluster.Word.Length..]}" : text;
    }

    /// <summary>Appends the running operations and their progress.</summary>
    public static void AppendOperations(StringBuilder text, ClusterHealth cluster)
    {
        foreach (var operation in OpenOperations(cluster))
        {
            var progress = OperationProgress.Of(operation, cluster);
            var waits = string.Concat(progress.WaitsFor.Select(reason => $"; waiting: {reason}"));
            text.Append('\n').Append(HumanText.Wrap($"{operation.Title}: {HumanText.Percent(progress.Done)} (op {operation.Id}){waits}."));
        }
    }

    public static IEnumerable<ClusterOperation> OpenOperations(ClusterHealth cluster) => cluster.Topology.Operations.Where(operation => operation.IsOpen);

    private static IEnumerable<(int Severity, string Text)> RankedRemarks(ClusterHealth cluster)
    {
        if (cluster.Topology.IsPaused)
            yield return (0, $"{Paused}. {PausedAdvice}");
        if (cluster.Topology.Restore.IsRunning) yield return (0, $"{Restoring}. {RestoringAdvice}");
        if (cluster.Members.Any(member => member.Status?.Condition.HasFlag(NodeCondition.DiskFull) == true) && SystemBytes(cluster) is { } taken)
            yield return (0, taken);
        if (cluster.Topology.Former.Count > 0)
            yield return (0, $"Tombstones are kept for removed nodes ({string.Join(", ", cluster.Topology.Former.Select(former => former.Name).Distinct())}), "
                + "which may have fast writes that no other node has: see 'sudo kvctl gc why'.");
        if (UpgradeNews.Of(cluster) is { Length: > 0 } upgrade) yield return (0, upgrade);
        foreach (var problem in BackupProblem.Of(cluster)) yield return (0, $"{problem.What}. {problem.Advice}");
        if (cluster.Advice.Length > 0) yield return (int.MaxValue, cluster.Advice);
        foreach (var remark in MemberRemarks.Of(cluster)) yield return remark;
        if (Spread.UnlabelledOf(cluster.Topology) is { } lack) yield return (0, $"{lack.What}. {lack.Advice}");
        if (Spread.FaultOf(cluster.Topology) is { } fault) yield return (0, $"{fault.What}. {fault.Advice}");
        foreach (var host in SharedHosts.Of(cluster.Topology)) yield return (0, $"{host}. {SharedHosts.Risk}");
    }

    /// <summary>Names what takes space although no scan shows it. Null if that is little.</summary>
    private static string? SystemBytes(ClusterHealth cluster)
    {
        var history = Sum(usage => usage.HistoryBytes);
        var journal = Sum(usage => usage.JournalBytes);
        var ids = Sum(usage => usage.IdBytes);
        var keys = Sum(usage => usage.KeyHistoryBytes);
        return history + keys + journal + ids < 1 << 20 ? null
            : $"Beside the keys, the etcd history takes {HumanText.Bytes(history)}, key histories {HumanText.Bytes(keys)}, "
            + $"the conflict journal {HumanText.Bytes(journal)}, and idempotency ids {HumanText.Bytes(ids)}. See docs/runbooks/disk-full.md.";

        ulong Sum(Func<UsageReport, ulong> bytes) =>
            cluster.Members.Aggregate(0UL, (sum, member) => sum + bytes(member.Status?.Usage ?? UsageReport.None));
    }

    private static Field[] MemberFields() =>
    [
        new("id", Shape.Wide, "node ID, never reused"),
        new("name", Shape.Text, "node name"),
        new("address", Shape.Text, "advertised host:port"),
        RecordFields.Zone,
        .. LayoutFields.OfMember,
        new("state", Shape.OneOf([.. Enum.GetValues<HealthState>().Select(state => state.Name())]), "the node's most severe state"),
        new("findings", Shape.List(Shape.Object(
            new Field("state", Shape.OneOf([.. Enum.GetValues<HealthState>().Select(state => state.Name())]), "name of the state"),
            new Field("what", Shape.Text, "human-readable clause that follows the node's name"),
            new Field("advice", Shape.Text.OrNull(), "what to do; null if nothing"))), "all findings for the node, most severe first"),
        new("repair_note", Shape.Text.OrNull(), "human-readable: when its replicas move or return, or why not"),
        new("reachable", Shape.Flag, "whether it responded"),
        new("failure", Shape.Text.OrNull(), "human-readable reason why it did not respond"),
        new("owns", Shape.Number, "the share of all replicas that it holds, 0 to 1"),
        new("lag_seconds", Shape.Number, "replication lag of its replicas; 0 if below one second"),
        new("primaries", Shape.Integer.OrNull(), "partitions it leads"),
        new("data_bytes", Shape.Wide.OrNull(), "its data on disk and in memory"),
        new("wal_bytes", Shape.Wide.OrNull(), "its write-ahead log on disk"),
        new("free_bytes", Shape.Wide.OrNull(), "free space on its disk"),
        new("fsync_p95_us", Shape.Integer.OrNull(), "95th percentile fsync latency, microseconds"),
        new("requests_per_second", Shape.Number.OrNull(), "client request rate over the last ten seconds"),
        new("latency_p99_us", Shape.Integer.OrNull(), "99th percentile latency over the last ten seconds, microseconds; 0 if there were none"),
        new("watchers", Shape.Integer.OrNull(), "watchers that it serves; a watch counts at each node that leads one of its partitions"),
        new("leases", Shape.Integer.OrNull(), "leases, including those of locks, in the partitions that it leads"),
        new("skew_ms", Shape.Integer.OrNull(), "its clock offset from the cluster time; positive is ahead"),
        new("release", Shape.Text.OrNull(), "the version of kvd that it runs"),
        OldFields.NodeVersion,
    ];

    private static void WriteMember(DocumentWriter document, MemberHealth member, double owns)
    {
        document
            .Wide("id", member.Member.Node)
            .Text("name", member.Member.Name)
            .Text("address", member.Member.Address)
            .Optional("zone", member.Member.Zone)
            .TeamAndAbsence(member.Member)
            .Text("state", member.State.Name())
            .List(
                "findings", member.Findings,
                (item, finding) => item.Text("state", finding.State.Name()).Text("what", finding.What).Optional("advice", finding.Advice))
            .Optional("repair_note", member.RepairNote)
            .Flag("reachable", member.Status is not null)
            .Text("failure", member.Status is null ? member.Failure : null)
            .Fraction("owns", owns, digits: 4)
            .Fraction("lag_seconds", member.LagMs / 1000.0, digits: 3)
            .Number("primaries", member.Status?.PrimaryCount)
            .Wide("data_bytes", member.Status?.DataBytes)
            .Wide("wal_bytes", member.Status?.WalBytes)
            .Wide("free_bytes", member.Status?.FreeBytes)
            .Number("fsync_p95_us", member.Status?.FsyncP95Us)
            .Fraction(
                "requests_per_second",
                member.Status?.Traffic is { } traffic ? ((double)traffic.Reads + traffic.Writes + traffic.Failures) / Traffic.Seconds : null, digits: 1)
            .Number("latency_p99_us", member.Status?.Traffic.P99Us)
            .Number("watchers", member.Status?.Watchers)
            .Number("leases", member.Status?.Leases)
            .Number("skew_ms", member.Status?.SkewMs)
            .Text("release", member.Status?.BuildVersion)
            .OldVersion(member.Status?.BuildVersion);
    }

    private static string Color(HealthLevel level) => level switch
    {
        HealthLevel.Healthy => "\e[32m",
        HealthLevel.Degraded => "\e[33m",
        _ => "\e[31m",
    };
}
