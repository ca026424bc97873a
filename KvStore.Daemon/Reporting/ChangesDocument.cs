using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What brings a copy of a prefix from one position to the next.</summary>
internal sealed record ChangesDocument(ChangesRound Round, string Position)
{
    public const string Schema = "kvd.changes/1";

    private static readonly Fields<KeyChange> s_change = new Fields<KeyChange>()
        .Add("key", Shape.Bytes, change => change.Record.Key, "the key")
        .Add("value", Shape.Bytes.OrNull(), ValueOf, "the record's value; null if the key was deleted")
        .Add("revision", Shape.Revision, change => change.Record.Revision.ToString(), "the revision of the change")
        .Add("expires_at", Shape.OptionalMoment, change => change.Record.ExpiresAtMs ?? 0,
            "when the record expires; null: never")
        .Add("lease", Shape.Hex.OrNull(), change => change.Record.Lease == 0 ? null : change.Record.Lease,
            "ID of the record's lease");

    private static readonly Fields<PartitionChanges> s_partition = new Fields<PartitionChanges>()
        .Add("partition", Shape.Integer, news => news.Position.Partition, "its number")
        .Add("reset", Shape.Flag, news => news.BeginsListing,
            "whether the copy must first drop this partition's records")
        .Add("changes", s_change.List, news => news.Changes, "the last change of each key");

    private static readonly Fields<ChangesDocument> s_fields = new Fields<ChangesDocument>()
        .Add("position", Shape.Text, all => all.Position, "the body of the next request")
        .Add("complete", Shape.Flag, all => all.Round.IsComplete,
            "whether the copy is now a state that existed in each partition")
        .Add("more", Shape.Flag, all => all.Round.HasMore, "whether the next request should follow at once")
        .Add("expired_through", Shape.OptionalMoment, all => all.Round.HasMore ? 0 : all.Round.ExpiredThroughMs,
            "the copy must drop the records that expire by this time")
        .Add("by_partition", s_partition.List, all => all.Round.News, "the partitions that have changed");

    public static string JsonSchema() =>
        s_fields.JsonSchema(Schema, "The response of POST /v1/changes, which updates a client's copy of a prefix.");

    public DocumentWriter Json(bool isCompact = false) => s_fields.Json(Schema, this, isCompact);

    private static ReadOnlyMemory<byte>? ValueOf(KeyChange change) =>
        change.Kind == ChangeKind.Put ? change.Record.Value : default(ReadOnlyMemory<byte>?);
}
