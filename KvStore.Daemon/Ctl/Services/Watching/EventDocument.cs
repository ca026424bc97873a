using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>One event of a watch: a change of a key, or of the state of the watch.</summary>
internal static class EventDocument
{
    public const string Schema = "kvd.event/1";

    public static DocumentWriter Json(WatchEvent change, bool withValues) => new DocumentWriter(Schema, ok: true)
        .Text("event", change.Record is null ? "delete" : "put")
        .Bytes("key", change.Key.Span)
        .BytesOrNull("value", withValues ? change.Record?.Value : null)
        .BytesOrNull("previous", withValues ? change.Previous?.Value : null)
        .Text("cause", WordOf(change.Cause))
        .Text("revision", change.Revision.IsNone ? null : change.Revision.ToString())
        .Flag("gap", change.IsGap)
        .Moment("expires_at", (long?)change.Record?.ExpiresAtMs)
        .Lease(change.Record?.Lease ?? 0)
        .Text("reason", null);

    /// <summary>It has the fields of a change, too, so that a script can read all events into one type.</summary>
    /// <param name="staleReason">Null for `synced`.</param>
    public static DocumentWriter StateJson(string? staleReason) => new DocumentWriter(Schema, ok: true)
        .Text("event", staleReason is null ? "synced" : "stale")
        .Text("key", null)
        .Text("value", null)
        .Text("previous", null)
        .Text("cause", null)
        .Text("revision", null)
        .Flag("gap", false)
        .Text("expires_at", null)
        .Text("lease", null)
        .Text("reason", staleReason);

    /// <summary>Escapes in pipes, too: a line feed in a key or a value would let any writer forge events.</summary>
    public static string Text(WatchEvent change, bool withValues) => change.Record switch
    {
        null => $"delete\t{EscapedText.Reversible(change.Key.Span)}\t{WordOf(change.Cause)}\n",
        { } record when withValues => $"put\t{EscapedText.Reversible(change.Key.Span)}\t{EscapedText.Reversible(record.Value.Span)}\n",
        _ => $"put\t{EscapedText.Reversible(change.Key.Span)}\n",
    };

    public static string StateText(string? staleReason) =>
        staleReason is null ? "synced\n" : $"stale\t{EscapedText.Reversible(Encoding.UTF8.GetBytes(staleReason))}\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "One event of a watch.",
        [
            new("event", Shape.OneOf("put", "delete", "synced", "stale"),
                "synced: the events so far give a current copy; stale: the copy may be outdated until the next synced"),
            new("key", Shape.Bytes.OrNull(), "the key of a put or a delete"),
            new("value", Shape.Bytes.OrNull(), "the value of a put; null with --keys-only"),
            new("previous", Shape.Bytes.OrNull(), "the value that the watch showed before; null if there was none, and with --keys-only"),
            new("cause", Shape.OneOf("deleted", "lease", "expired", "unknown").OrNull(),
                "what deleted the key: a client, a lease's end, or a time to live; unknown if the watch missed the "
                + "change"),
            new("revision", Shape.Revision.OrNull(),
                "revision of the change; null for an expiry, and for a delete that the watch missed"),
            new("gap", Shape.Flag, "whether earlier changes of this key may have been missed, after a failover or because the reader was slow"),
            new("expires_at", Shape.Moment.OrNull(), "when the record of a put expires; null: never"),
            RecordFields.LeaseField,
            new("reason", Shape.Text.OrNull(), "why the watch is stale"),
        ],
        optional:
        [
            new(RecordFields.EtcdRevisionName, Shape.Integer.OrNull(),
                "with --from: the etcd revision of a change; for synced, the one up to which all changes are printed; null for stale"),
        ]);

    private static string? WordOf(DeleteCause cause) => cause switch
    {
        DeleteCause.None => null,
        DeleteCause.Deleted => "deleted",
        DeleteCause.Lease => "lease",
        DeleteCause.Expired => "expired",
        _ => "unknown",
    };
}
