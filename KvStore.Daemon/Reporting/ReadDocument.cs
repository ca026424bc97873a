using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a get found for one key.</summary>
internal static class ReadDocument
{
    public const string Schema = "kvd.read/1";

    public static DocumentWriter Json(
        ReadOnlySpan<byte> key, in ReadResult result, ReadConsistency requested, NodeNames names, long elapsedUs,
        bool isCompact = false)
    {
        var document = new DocumentWriter(Schema, ok: true) { IsCompact = isCompact }
            .Bytes("key", key).Flag("found", result.Found);
        if (result.Found) document.Bytes("value", result.Value.Span);
        else document.Text("value", null);
        return document
            .Revision(result.Revision)
            .Text("requested", requested.Name())
            .Text("achieved", result.Achieved.Name())
            .Text("served_by", names[result.ServedBy])
            .Text("role", result.FromPrimary ? "primary" : "replica")
            .Number("staleness_ms", (long?)result.StalenessMs)
            .Flag("detached", result.Detached)
            .Moment("expires_at", (long?)result.ExpiresAtMs)
            .Lease(result.Lease)
            .Number("elapsed_us", elapsedUs);
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The result of a get for one key.",
        [
            RecordFields.Key,
            new("found", Shape.Flag, "whether the key exists"),
            new("value", Shape.Bytes.OrNull(), "the record's value"),
            .. RecordFields.RevisionFields("the record, or of its tombstone"),
            new("requested", Shape.OneOf("local", "quorum", "nearest"), "the requested consistency"),
            new("achieved", Shape.OneOf("local", "quorum", "nearest"), "the achieved consistency"),
            new("served_by", Shape.Text.OrNull(), "the node whose replica answered"),
            new("role", Shape.OneOf("primary", "replica"), "role of that replica"),
            new("staleness_ms", Shape.Integer.OrNull(), "upper bound on staleness; null if unknown"),
            new("detached", Shape.Flag, "whether the replica was cut off from its primary"),
            new("expires_at", Shape.Moment.OrNull(), "when the record expires; null: never"),
            RecordFields.LeaseField,
            new("elapsed_us", Shape.Integer, "request latency in microseconds"),
        ],
        optional: [new(RecordFields.EtcdRevisionName, Shape.Integer, "with --at: the etcd revision at which the key was read"), TraceDocument.Field]);
}
