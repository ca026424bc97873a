using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a node's status page shows.</summary>
/// <param name="Node">The node that answers.</param>
/// <param name="BlockedReason">Why the node cannot report the status of the cluster.</param>
/// <param name="Cluster">Null if the status is unavailable.</param>
/// <param name="History">One sample per ten seconds, the newest last. A null sample means that there is no data.</param>
/// <param name="UntilMs">When the last of them was taken, since the Unix epoch.</param>
internal sealed record OverviewDocument(string Node, string BlockedReason, ClusterHealth? Cluster, IReadOnlyList<Glance?> History, long UntilMs)
{
    public const string Schema = "kvd.overview/1";

    private static readonly (string Name, string Meaning, Func<Glance, OwnLatency, long> Read)[] s_lines =
    [
        ("levels", "0 healthy, 1 degraded, 2 critical", (sample, _) => (long)sample.Level),
        ("reads", "reads served by all nodes", (sample, _) => sample.Traffic.Reads),
        ("writes", "writes served by all nodes", (sample, _) => sample.Traffic.Writes),
        ("failures", "requests that were refused, or whose outcome is unknown", (sample, _) => sample.Traffic.Failures),
        ("median_us", "median latency of the slowest node", (sample, _) => sample.Traffic.MedianUs),
        ("p99_us", "99th percentile latency of the slowest node", (sample, _) => sample.Traffic.P99Us),
        ("lag_ms", "replication lag of the replica that is furthest behind", (sample, _) => sample.LagMs),
        ("own_read_median_us", "median latency of this node's reads; 0 if there were none", (_, own) => own.ReadMedianUs),
        ("own_read_p99_us", "99th percentile latency of this node's reads", (_, own) => own.ReadP99Us),
        ("own_write_median_us", "median latency of this node's writes; 0 if there were none", (_, own) => own.WriteMedianUs),
        ("own_write_p99_us", "99th percentile latency of this node's writes", (_, own) => own.WriteP99Us),
    ];

    private static readonly Fields<VoterSet> s_voters = new Fields<VoterSet>()
        .Add("voters", Shape.List(Shape.List(Shape.Wide)),
            set => set.Halves.Select(half => half.Select(node => (ulong)node)),
            "node IDs; two lists in joint consensus")
        .Add("partitions", Shape.Integer, set => set.Partitions, "how many partitions have these voters");

    private static readonly Fields<ClusterEvent> s_event = new Fields<ClusterEvent>()
        .Add("at", Shape.Moment, entry => entry.AtMs, "when it happened, or when this node noticed it")
        .Add("kind", Shape.Word<ClusterEventKind>(), entry => entry.Kind, "what it is about")
        .Add("text", Shape.Text, entry => entry.Text, "human-readable description");

    private static readonly Fields<OverviewDocument> s_fields = new Fields<OverviewDocument>()
        .Add("node", Shape.Text, page => page.Node, "the node that answers")
        .Add("until", Shape.Moment, page => page.UntilMs, "time of the newest sample of the history")
        .Add("step_seconds", Shape.Integer, _ => Traffic.Seconds, "interval between two samples of the history")
        .Add("obstacle", Shape.Text.OrNull(), page => page.Cluster is null ? page.BlockedReason : null,
            "why the node cannot report the cluster's status")
        .Add("status", StatusDocument.Fields.Embedded(StatusDocument.Schema).OrNull(), page => page.Cluster,
            "the cluster's status")
        .Add("remarks", Shape.Texts, page => page.Remarks,
            "notes and advice for the operator, as in 'kvctl cluster status', most severe first")
        .Add("voter_sets", s_voters.List, page => page.Cluster?.Survival.VoterSets ?? [],
            "the present voters of all partitions; a write needs a majority of each list")
        .Add("changes", Shape.List(OperationDocument.Fields.Embedded(OperationDocument.Schema)), page => page.Changes,
            "operations in progress")
        .Add("history", HistoryFields().Object, page => page,
            "samples of the last hour, newest last; null where this node has no data")
        .Add("newest_snapshot", Shape.Moment.OrNull(), page => page.SnapshotMs,
            "when the newest nightly snapshot on this node's host was begun")
        .Add("events", s_event.List, page => page.Events,
            "recent events, newest first; only those of operations survive this node's restart");

    /// <summary>One for each sample of <see cref="History"/>.</summary>
    public IReadOnlyList<OwnLatency> Latencies { get; init; } = [];

    /// <summary>The newest comes first.</summary>
    public IReadOnlyList<ClusterEvent> Events { get; init; } = [];

    /// <summary>When the newest nightly snapshot on this host was begun, since the Unix epoch. Null if there is none.</summary>
    public long? SnapshotMs { get; init; }

    /// <summary>Whether its reader may learn the names of tokens.</summary>
    public bool NamesTokens { get; init; } = true;

    private IEnumerable<string> Remarks => Cluster is null ? [] : StatusDocument.RemarksWorstFirst(Cluster)
        .Where(remark => NamesTokens || !remark.EndsWith(RefusedToken.Advice, StringComparison.Ordinal));

    private IEnumerable<OperationProgress> Changes => Cluster is null ? []
        : StatusDocument.OpenOperations(Cluster).Select(operation => OperationProgress.Of(operation, Cluster));

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "What the status page of a node shows.");

    private static Fields<OverviewDocument> HistoryFields()
    {
        var fields = new Fields<OverviewDocument>();
        foreach (var (name, meaning, read) in s_lines)
            fields.Add(name, Shape.List(Shape.Integer.OrNull()), page => page.Series(read), meaning);
        return fields;
    }

    private IEnumerable<long?> Series(Func<Glance, OwnLatency, long> read) => History.Select(
        (sample, index) => sample is null ? (long?)null : read(sample, Latencies.ElementAtOrDefault(index)));
}
