using System.Text;
using KvStore.Core.Health;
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

    public static readonly Shape<HealthState> State = Shape.Word<HealthState>(state => state.Name());

    private static readonly Fields<Finding> s_finding = new Fields<Finding>()
        .Add("state", State, finding => finding.State, "name of the state")
        .Add("what", Shape.Text, finding => finding.What, "human-readable clause that follows the node's name")
        .Add("advice", Shape.OptionalText, finding => finding.Advice, "what to do");

    private static readonly Fields<StatusReply?> s_report = new Fields<StatusReply?>()
        .Add("primaries", Shape.Integer.OrNull(), status => status?.PrimaryCount, "partitions it leads")
        .Add("data_bytes", Shape.Wide.OrNull(), status => status?.DataBytes, "its data on disk and in memory")
        .Add("wal_bytes", Shape.Wide.OrNull(), status => status?.WalBytes, "its write-ahead log on disk")
        .Add("free_bytes", Shape.Wide.OrNull(), status => status?.FreeBytes, "free space on its disk")
        .Add("fsync_p95_us", Shape.Integer.OrNull(), status => status?.FsyncP95Us,
            "95th percentile fsync latency, microseconds")
        .Add("requests_per_second", Shape.Fraction(digits: 1).OrNull(), status => RateOf(status?.Traffic),
            "client request rate over the last ten seconds")
        .Add("latency_p99_us", Shape.Integer.OrNull(), status => status?.Traffic.P99Us,
            "99th percentile latency over the last ten seconds, microseconds; 0 if there were none")
        .Add("watchers", Shape.Integer.OrNull(), status => status?.Watchers,
            "watchers that it serves; a watch counts at each node that leads one of its partitions")
        .Add("leases", Shape.Integer.OrNull(), status => status?.Leases,
            "leases, including those of locks, in the partitions that it leads")
        .Add("skew_ms", Shape.Integer.OrNull(), status => status?.SkewMs,
            "its clock offset from the cluster time; positive is ahead")
        .Add("release", Shape.Text.OrNull(), status => status?.BuildVersion, "the version of kvd that it runs");

    private static readonly Fields<(MemberHealth Health, double Owns)> s_member =
        new Fields<(MemberHealth Health, double Owns)>()
        .Add("id", Shape.Wide, node => node.Health.Member.Node, "node ID, never reused")
        .Add("name", Shape.Text, node => node.Health.Member.Name, "node name")
        .Add("address", Shape.Text, node => node.Health.Member.Address, "advertised host:port")
        .Include(LayoutFields.OfMember, node => node.Health.Member)
        .Add("state", State, node => node.Health.State, "the node's most severe state")
        .Add("findings", s_finding.List, node => node.Health.Findings, "all findings for the node, most severe first")
        .Add("repair_note", Shape.OptionalText, node => node.Health.RebuildNote,
            "human-readable: when its replicas are rebuilt elsewhere or return, or why not")
        .Add("reachable", Shape.Flag, node => node.Health.Status is not null, "whether it responded")
        .Add("failure", Shape.Text.OrNull(), node => node.Health.Status is null ? node.Health.Failure : null,
            "human-readable reason why it did not respond")
        .Add("owns", Shape.Fraction(digits: 4), node => node.Owns, "the share of all replicas that it holds, 0 to 1")
        .Add("lag_seconds", Shape.Fraction(digits: 3), node => node.Health.LagMs / 1000.0,
            "replication lag of its replicas; 0 if below one second")
        .Include(s_report, node => node.Health.Status);

    private static readonly Fields<NewestRestorePoint?> s_point = new Fields<NewestRestorePoint?>()
        .Add("restore_point", Shape.Moment.OrNull(), point => (long?)point?.Report.TimeMs,
            "time of the newest usable restore point on a reachable node's host")
        .Add("restore_point_age_ms", Shape.Integer.OrNull(), point => (long?)point?.Report.AgeMs, "its age")
        .Add("restore_point_node", Shape.Text.OrNull(), point => point?.Node, "the node whose host has it");

    private static readonly Fields<LastCopy?> s_copy = new Fields<LastCopy?>()
        .Add("backup_copy", Shape.Moment.OrNull(), copy => (long?)copy?.Report.TimeMs,
            "time of the last successful copy of a reachable node's backups to a remote")
        .Add("backup_copy_age_ms", Shape.Integer.OrNull(), copy => (long?)copy?.Report.AgeMs, "its age")
        .Add("backup_copy_node", Shape.Text.OrNull(), copy => copy?.Node, "the node whose host has made it");

    public static readonly Fields<ClusterHealth> Fields = new Fields<ClusterHealth>()
        .Add("cluster_id", Shape.Id, cluster => cluster.Topology.ClusterId, "the cluster ID")
        .Add("health", Shape.OneOf("healthy", "degraded", "critical"), cluster => cluster.Word,
            "healthy: any one node may fail; degraded: all requests are served, but a node is not healthy, "
            + "or another failure may cause an outage; critical: some requests are refused")
        .Add("sentence", Shape.Text, cluster => cluster.Sentence, "human-readable summary")
        .Add("survival", SurvivalFields.Present, cluster => cluster.Survival,
            "which further losses of nodes or zones the cluster survives now")
        .Add("advice", Shape.OptionalText, cluster => cluster.Advice,
            "advice for the whole cluster; null if the nodes' findings have the advice")
        .Add("topology_version", Shape.Wide, cluster => cluster.Topology.Version, "version of the topology")
        .Add("partitions", Shape.Integer, cluster => cluster.Topology.PartitionCount, "total number of partitions")
        .Add("without_primary", Shape.Integer, cluster => cluster.WithoutPrimary,
            "number of partitions without a primary")
        .Add("paused", Shape.Flag, cluster => cluster.Topology.IsPaused,
            "whether 'op pause' has paused replica moves, including those away from a dead node")
        .Include(LayoutFields.OfCluster, cluster => cluster.Topology)
        .Add("feature_level", Shape.Integer, cluster => cluster.Topology.Level.Number,
            "the newest formats that nodes may write; rises some days after an upgrade")
        .Add("upgrade", Shape.OptionalText, cluster => UpgradeNews.Of(cluster),
            "human-readable progress of an upgrade")
        .Add("shared_hosts", Shape.Texts, cluster => SharedHosts.Of(cluster.Topology),
            "human-readable: the hosts with so many nodes that their failure costs a quorum")
        .Include(s_point, NewestRestorePoint.Of)
        .Include(s_copy, LastCopy.Newest)
        .Add("backup_problems", Shape.Texts, cluster => BackupProblem.Of(cluster).Select(problem => problem.What),
            "human-readable: restore points and copies that are missing, late or unusable")
        .Add("nodes", s_member.List, cluster => WithShares(cluster), "the members")
        .Add("operations", Shape.List(Shape.Wide), cluster => OpenOperationIds(cluster),
            "ids of operations in progress");

    public static DocumentWriter Json(ClusterHealth cluster) => Fields.Json(Schema, cluster);

    /// <param name="color">The reader is a terminal that shows colours.</param>
    public static string Text(ClusterHealth cluster, bool color)
    {
        var text = new StringBuilder(Headline(cluster, color)).Append(HumanText.Wrap(cluster.Survival.Sentence));
        StatusTable.AppendTo(text.Append('\n'), cluster);
        if (NewestRestorePoint.Of(cluster) is { } point && !BackupProblem.Mention(cluster, point))
            text.Append('\n').Append(HumanText.Wrap($"{point.Sentence}."));
        foreach (var copy in LastCopy.All(cluster).Where(copy => !copy.IsProblem))
            text.Append(HumanText.Wrap($"{copy.Sentence}."));
        AppendOperations(text, cluster);
        foreach (var remark in Remarks(cluster)) text.Append('\n').Append(HumanText.Wrap(remark));
        return text.ToString();
    }

    /// <summary>Returns notes and advice for the operator, one paragraph each.</summary>
    public static IEnumerable<string> Remarks(ClusterHealth cluster) => RankedRemarks(cluster).Select(remark => remark.Text);

    /// <summary>The same in another order: the advice for the whole cluster, the findings by severity, and then the notes.</summary>
    public static IEnumerable<string> RemarksWorstFirst(ClusterHealth cluster) =>
        RankedRemarks(cluster).OrderByDescending(remark => remark.Severity).Select(remark => remark.Text);

    public static string JsonSchema() => Fields.JsonSchema(
        Schema, "The health of the cluster; unreachable nodes are listed too, with null for the fields that they report.");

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

    public static IEnumerable<ulong> OpenOperationIds(ClusterHealth cluster) =>
        OpenOperations(cluster).Select(operation => (ulong)operation.Id);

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
        foreach (var refused in RefusedToken.Of(cluster)) yield return (0, $"{refused}. {RefusedToken.Advice}");
        if (cluster.Advice.Length > 0) yield return (int.MaxValue, cluster.Advice);
        foreach (var remark in MemberRemarks.Of(cluster)) yield return remark;
        if (Spread.UnlabelledOf(cluster.Topology) is { } lack) yield return (0, $"{lack.What}. {lack.Advice}");
        if (Spread.FaultOf(cluster.Topology) is { } fault) yield return (0, $"{fault.What}. {fault.Advice}");
        foreach (var twin in ZoneNames.TwinsOf(cluster.Topology)) yield return (0, $"{twin.What}. {twin.Advice}");
        foreach (var ignored in ZoneNames.IgnoredSettings(cluster)) yield return (0, ignored);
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

    private static IEnumerable<(MemberHealth, double)> WithShares(ClusterHealth cluster)
    {
        var owns = RingShare.Of(cluster.Topology).ToDictionary(share => share.Member.Node, share => share.Owns);
        return cluster.Members.Select(member => (member, owns[member.Member.Node]));
    }

    private static double? RateOf(Traffic? traffic) =>
        ((double?)traffic?.Reads + traffic?.Writes + traffic?.Failures) / Traffic.Seconds;

    private static string Color(HealthLevel level) => level switch
    {
        HealthLevel.Healthy => "\e[32m",
        HealthLevel.Degraded => "\e[33m",
        _ => "\e[31m",
    };
}
