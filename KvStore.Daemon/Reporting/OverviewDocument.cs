using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a node's status page shows.</summary>
/// <param name="Node">The node that answers.</param>
/// <param name="BlockedReason">Why it cannot say how the cluster is.</param>
/// <param name="Cluster">Null if there is an obstacle.</param>
/// <param name="History">One glance for each ten seconds, the newest last. Null: nothing is known.</param>
/// <param name="UntilMs">When the last of them was taken, since the Unix epoch.</param>
internal sealed record OverviewDocument(string Node, string BlockedReason, ClusterHealth? Cluster, IReadOnlyList<Glance?> History, long UntilMs)
{
    public const string Schema = "kvd.overview/1";

    private static readonly (string Name, string Meaning, Func<Glance, long> Read)[] s_lines =
    [
        ("levels", "0 healthy, 1 degraded, 2 critical", glance => (long)glance.Level),
        ("reads", "answered reads, of all nodes", glance => glance.Traffic.Reads),
        ("writes", "answered writes, of all nodes", glance => glance.Traffic.Writes),
        ("failures", "requests that were refused, or whose outcome is unknown", glance => glance.Traffic.Failures),
        ("median_us", "median of the answers, on the node where it is longest", glance => glance.Traffic.MedianUs),
        ("p99_us", "99th percentile of the answers, on the node where it is longest", glance => glance.Traffic.P99Us),
        ("lag_ms", "for how long the replica that is furthest behind has lacked something", glance => glance.LagMs),
    ];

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
        document.Texts("remarks", Cluster is null ? [] : StatusDocument.Remarks(Cluster));
        document.Json.WriteStartArray("changes");
        if (Cluster is not null)
            foreach (var operation in StatusDocument.OpenOperations(Cluster)) Append(document, OperationDocument.Json(OperationProgress.Of(operation, Cluster)));
        document.Json.WriteEndArray();
        document.Json.WriteStartObject("history");
        foreach (var (name, _, read) in s_lines)
        {
            document.Json.WriteStartArray(name);
            foreach (var glance in History)
            {
                if (glance is null) document.Json.WriteNullValue();
                else document.Json.WriteNumberValue(read(glance));
            }

            document.Json.WriteEndArray();
        }

        document.Json.WriteEndObject();
        return document;
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What the status page of a node shows.",
        [
            new("node", Shape.Text, "the node that answers"),
            new("until", Shape.Moment, "when the last step of the history ended"),
            new("step_seconds", Shape.Integer, "from one step of the history to the next"),
            new("obstacle", Shape.Text.OrNull(), "why the node cannot say how the cluster is; null if it can"),
            new("status", Shape.Part(StatusDocument.Schema, StatusDocument.Fields()).OrNull(), "how the cluster is"),
            new("remarks", Shape.List(Shape.Text), "what a person should know or do, as in 'kvctl cluster status'"),
            new("changes", Shape.List(Shape.Part(OperationDocument.Schema, OperationDocument.Fields())), "operations in progress"),
            new("history", Shape.Object([.. s_lines.Select(line => new Field(line.Name, Shape.List(Shape.Integer.OrNull()), line.Meaning))]), "the last hour, the newest last; null where this node knows nothing"),
        ]);

    /// <summary>Without its line feed, because a document is one line.</summary>
    private static void Append(DocumentWriter document, DocumentWriter part)
    {
        using (part) document.Json.WriteRawValue(part.Finish().Span[..^1]);
    }
}
