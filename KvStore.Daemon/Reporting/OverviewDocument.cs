using KvStore.Protocol.Health;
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

    /// <summary>One for each sample of <see cref="History"/>.</summary>
    public IReadOnlyList<OwnLatency> Latencies { get; init; } = [];

    /// <summary>The newest comes first.</summary>
    public IReadOnlyList<ClusterEvent> Events { get; init; } = [];

    /// <summary>When the newest nightly snapshot on this host was begun, since the Unix epoch. Null if there is none.</summary>
    public long? SnapshotMs { get; init; }

    public DocumentWriter Json()
    {
        var document = new DocumentWriter(Schema, ok: true)
            .Text("node", Node)
            .Moment("until", UntilMs)
            .Number("step_seconds", Traffic.Seconds)
            .Text("obstacle", Cluster is null ? BlockedReason : null);
        document.Json.WritePropertyName("status");
        if (Cluster is null) document.Json.WriteNullValue();
        else Append(document, StatusDocument.Json(Cluster));
        document.Texts("remarks", Cluster is null ? [] : StatusDocument.RemarksWorstFirst(Cluster));
        document.List("voter_sets", Cluster?.Survival.VoterSets ?? [], WriteVoters);
        document.Json.WriteStartArray("changes");
        if (Cluster is not null)
            foreach (var operation in StatusDocument.OpenOperations(Cluster))
                Append(document, OperationDocument.Json(OperationProgress.Of(operation, Cluster)));
        document.Json.WriteEndArray();
        document.Json.WriteStartObject("history");
        foreach (var (name, _, read) in s_lines)
        {
            document.Json.WriteStartArray(name);
            foreach (var (index, sample) in History.Index())
            {
                if (sample is null) document.Json.WriteNullValue();
                else document.Json.WriteNumberValue(read(sample, Latencies.ElementAtOrDefault(index)));
            }

            document.Json.WriteEndArray();
        }

        document.Json.WriteEndObject();
        return document
            .Moment("newest_snapshot", SnapshotMs)
            .List("events", Events, (item, entry) => item.Moment("at", entry.AtMs).Text("kind", WordOf(entry.Kind)).Text("text", entry.Text));
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What the status page of a node shows.",
        [
            new("node", Shape.Text, "the node that answers"),
            new("until", Shape.Moment, "time of the newest sample of the history"),
            new("step_seconds", Shape.Integer, "interval between two samples of the history"),
            new("obstacle", Shape.Text.OrNull(), "why the node cannot report the cluster's status; null if it can"),
            new("status", Shape.Part(StatusDocument.Schema, StatusDocument.Fields()).OrNull(), "the cluster's status"),
            new("remarks", Shape.List(Shape.Text), "notes and advice for the operator, as in 'kvctl cluster status', most severe first"),
            new(
                "voter_sets",
                Shape.List(Shape.Object(
                    new Field("voters", Shape.List(Shape.List(Shape.Wide)), "node IDs; two lists in joint consensus"),
                    new Field("partitions", Shape.Integer, "how many partitions have these voters"))),
                "the present voters of all partitions; a write needs a majority of each list"),
            new("changes", Shape.List(Shape.Part(OperationDocument.Schema, OperationDocument.Fields())), "operations in progress"),
            new(
                "history", Shape.Object([.. s_lines.Select(line => new Field(line.Name, Shape.List(Shape.Integer.OrNull()), line.Meaning))]),
                "samples of the last hour, newest last; null where this node has no data"),
            new("newest_snapshot", Shape.Moment.OrNull(), "when the newest nightly snapshot on this node's host was begun; null if there is none"),
            new(
                "events",
                Shape.List(Shape.Object(
                    new Field("at", Shape.Moment, "when it happened, or when this node noticed it"),
                    new Field("kind", Shape.OneOf([.. Enum.GetValues<ClusterEventKind>().Select(WordOf)]), "what it is about"),
                    new Field("text", Shape.Text, "human-readable description"))),
                "recent events, newest first; a restart of this node forgets all but operations"),
        ]);

    private static void WriteVoters(DocumentWriter item, VoterSet set)
    {
        item.Json.WriteStartArray("voters");
        foreach (var half in set.Halves)
        {
            item.Json.WriteStartArray();
            foreach (var node in half) item.Json.WriteStringValue($"{node}");
            item.Json.WriteEndArray();
        }

        item.Json.WriteEndArray();
        item.Number("partitions", set.Partitions);
    }

    private static string WordOf(ClusterEventKind kind) => kind.ToString().ToLowerInvariant();

    /// <summary>Embeds a document without its line feed, because a document is one line.</summary>
    private static void Append(DocumentWriter document, DocumentWriter part)
    {
        using (part) document.Json.WriteRawValue(part.Finish().Span[..^1]);
    }
}
