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

    private const string NotKnown = "-";
    private const string Reset = "\e[0m";

    public static DocumentWriter Json(ClusterHealth cluster)
    {
        var owns = RingShare.Of(cluster.Topology).ToDictionary(s => s.Member.Node, s => s.Owns);
        return new DocumentWriter(Schema, ok: true)
            .Text("cluster_id", ClusterIdText.Write(cluster.Topology.ClusterId))
            .Text("health", cluster.Word)
            .Text("sentence", cluster.Sentence)
            .Optional("advice", cluster.Advice)
            .Wide("topology_version", cluster.Topology.Version)
            .Number("partitions", cluster.Topology.PartitionCount)
            .Number("without_primary", cluster.WithoutPrimary)
            .Flag("paused", cluster.Topology.IsPaused)
            .Number("feature_level", cluster.Topology.Level.Number)
            .Optional("upgrade", UpgradeNews.Of(cluster))
            .List("nodes", cluster.Members, (item, member) => WriteMember(item, member, owns[member.Member.Node]))
            .Texts("operations", OpenOperations(cluster).Select(operation => operation.Id.ToString(CultureInfo.InvariantCulture)));
    }

    /// <param name="color">The reader is a terminal that shows colours.</param>
    public static string Text(ClusterHealth cluster, bool color)
    {
        var text = new StringBuilder(Headline(cluster, color)).Append('\n');
        var table = new TextTable("NODE", "STATE", "PRIMARIES", "DATA", "LAG", "FSYNC", "SKEW").Right("PRIMARIES", "DATA", "LAG", "FSYNC", "SKEW");
        foreach (var member in cluster.Members) table.Add(Row(member));
        table.AppendTo(text);
        AppendOperations(text, cluster);
        foreach (var remark in Remarks(cluster)) text.Append('\n').Append(HumanText.Wrap(remark));
        return text.ToString();
    }

    /// <summary>What a person should know or do, each as a paragraph.</summary>
    public static IEnumerable<string> Remarks(ClusterHealth cluster)
    {
        if (cluster.Topology.IsPaused) yield return "Moves are paused, and nobody takes the data of a node that stays away. To end that: 'sudo kvctl op resume'.";
        if (cluster.Topology.Former.Count > 0)
            yield return $"Deleted records wait for removed nodes ({string.Join(", ", cluster.Topology.Former.Select(former => former.Name).Distinct())}), which may have fast writes that nobody else has: see 'sudo kvctl gc why'.";
        if (UpgradeNews.Of(cluster) is { Length: > 0 } upgrade) yield return upgrade;
        if (cluster.Advice.Length > 0) yield return cluster.Advice;
        foreach (var member in cluster.Members)
        {
            foreach (var finding in member.Findings)
            {
                var failure = finding.State is HealthState.Down or HealthState.Silent && !member.IsVacant && member.Failure.Length > 0 ? $" ({member.Failure})" : "";
                if (finding.Advice.Length + failure.Length > 0) yield return $"{member.Member.Name} {finding.What}{failure}. {finding.Advice}".TrimEnd();
            }
        }
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The health of the cluster; nodes that do not answer are listed too, with null for what only they know.",
        Fields());

    public static Field[] Fields() =>
    [
        new("cluster_id", Shape.Pattern(ClusterIdText.Pattern), "the cluster's identity"),
        new("health", Shape.OneOf("healthy", "degraded", "critical"), "healthy: any one node may fail now; degraded: all works, but one more failure may do harm; critical: something is refused"),
        new("sentence", Shape.Text, "the same for people"),
        new("advice", Shape.Text.OrNull(), "what to do about the whole; null if the findings say it"),
        new("topology_version", Shape.Wide, "of the topology document"),
        new("partitions", Shape.Integer, "how many there are"),
        new("without_primary", Shape.Integer, "partitions that nobody leads at the moment"),
        new("paused", Shape.Flag, "whether 'op pause' keeps data from moving to other nodes, also from one that stays away"),
        new("feature_level", Shape.Integer, "what the nodes may write; rises some days after an upgrade"),
        new("upgrade", Shape.Text.OrNull(), "how far an upgrade is, for people; null if there is none"),
        new("nodes", Shape.List(Shape.Object(MemberFields())), "the members"),
        new("operations", Shape.List(Shape.Wide), "ids of operations in progress"),
    ];

    /// <summary>The health in a word and a sentence.</summary>
    /// <param name="color">As above.</param>
    public static string Headline(ClusterHealth cluster, bool color)
    {
        var text = HumanText.Wrap($"{cluster.Word}: {cluster.Sentence}.");
        return color ? $"{Color(cluster.Level)}{cluster.Word}{Reset}{text[cluster.Word.Length..]}" : text;
    }

    /// <summary>What is under way, and how far.</summary>
    public static void AppendOperations(StringBuilder text, ClusterHealth cluster)
    {
        foreach (var operation in OpenOperations(cluster))
        {
            var progress = OperationProgress.Of(operation, cluster);
            text.Append('\n').Append(HumanText.Wrap($"{operation.Title}: {HumanText.Percent(progress.Done)} (op {operation.Id}){string.Concat(progress.WaitsFor.Select(reason => $"; it waits: {reason}"))}."));
        }
    }

    public static IEnumerable<ClusterOperation> OpenOperations(ClusterHealth cluster) => cluster.Topology.Operations.Where(operation => operation.IsOpen);

    private static Field[] MemberFields() =>
    [
        new("id", Shape.Wide, "its number, never used again"),
        new("name", Shape.Text, "its name"),
        new("address", Shape.Text, "host:port of the data protocol"),
        RecordFields.Zone,
        new("state", Shape.OneOf([.. Enum.GetValues<HealthState>().Select(state => state.Name())]), "how it is, the worst of what there is to say"),
        new("findings", Shape.List(Shape.Object(
            new Field("state", Shape.OneOf([.. Enum.GetValues<HealthState>().Select(state => state.Name())]), "its name"),
            new Field("what", Shape.Text, "for people: a clause that follows the node's name"),
            new Field("advice", Shape.Text.OrNull(), "what to do; null if nothing"))), "all there is to say of it, the worst first"),
        new("reachable", Shape.Flag, "whether it answered"),
        new("failure", Shape.Text.OrNull(), "why it did not answer, for people"),
        new("owns", Shape.Number, "the share of all replicas that it holds, 0 to 1"),
        new("lag_seconds", Shape.Number, "for how long its replicas have lacked something; 0 if for less than a second"),
        new("primaries", Shape.Integer.OrNull(), "partitions it leads"),
        new("data_bytes", Shape.Wide.OrNull(), "its data on disk and in memory"),
        new("wal_bytes", Shape.Wide.OrNull(), "its write-ahead log on disk"),
        new("free_bytes", Shape.Wide.OrNull(), "free space on its disk"),
        new("fsync_p95_us", Shape.Integer.OrNull(), "95th percentile of its syncs, microseconds"),
        new("requests_per_second", Shape.Number.OrNull(), "what clients asked of it in the last ten seconds"),
        new("latency_p99_us", Shape.Integer.OrNull(), "99th percentile of its answers in the last ten seconds, microseconds; 0 if there were none"),
        new("skew_ms", Shape.Integer.OrNull(), "its clock against what most clocks say; positive is ahead"),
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
            .Text("state", member.State.Name())
            .List("findings", member.Findings, (item, finding) => item.Text("state", finding.State.Name()).Text("what", finding.What).Optional("advice", finding.Advice))
            .Flag("reachable", member.Status is not null)
            .Text("failure", member.Status is null ? member.Failure : null)
            .Fraction("owns", owns, digits: 4)
            .Fraction("lag_seconds", member.LagMs / 1000.0, digits: 3)
            .Number("primaries", member.Status?.PrimaryCount)
            .Wide("data_bytes", member.Status?.DataBytes)
            .Wide("wal_bytes", member.Status?.WalBytes)
            .Wide("free_bytes", member.Status?.FreeBytes)
            .Number("fsync_p95_us", member.Status?.FsyncP95Us)
            .Fraction("requests_per_second", member.Status?.Traffic is { } traffic ? ((double)traffic.Reads + traffic.Writes + traffic.Failures) / Traffic.Seconds : null, digits: 1)
            .Number("latency_p99_us", member.Status?.Traffic.P99Us)
            .Number("skew_ms", member.Status?.SkewMs)
            .Text("release", member.Status?.BuildVersion)
            .OldVersion(member.Status?.BuildVersion);
    }

    /// <summary>A node that does not answer may lack something, even if nobody says so.</summary>
    public static string Lag(MemberHealth member) =>
        member.Status is null && member.LagMs == 0 ? NotKnown : SpokenDuration.Of(TimeSpan.FromMilliseconds(member.LagMs));

    private static string[] Row(MemberHealth member)
    {
        string[] head = [member.Member.Name, member.State.Name()];
        if (member.Status is not { } status) return [.. head, NotKnown, NotKnown, Lag(member), NotKnown, NotKnown];
        return [
            .. head, status.PrimaryCount.ToString(CultureInfo.InvariantCulture), HumanText.Bytes(status.DataBytes), Lag(member),
            SpokenDuration.Of(TimeSpan.FromMicroseconds(status.FsyncP95Us)), SpokenDuration.Of(TimeSpan.FromMilliseconds(status.SkewMs))];
    }

    private static string Color(HealthLevel level) => level switch
    {
        HealthLevel.Healthy => "\e[32m",
        HealthLevel.Degraded => "\e[33m",
        _ => "\e[31m",
    };
}
