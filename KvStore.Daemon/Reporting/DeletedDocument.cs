namespace KvStore.Daemon.Reporting;

/// <summary>A key that a delta of the HTTP API removes from its base.</summary>
internal static class DeletedDocument
{
    public const string Schema = "kvd.deleted/1";

    public static DocumentWriter Json(ReadOnlySpan<byte> key) => new DocumentWriter(Schema, ok: true).Bytes("key", key);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true,
        "In an HTTP listing that has only the changes (Kvd-Delta): a deleted or expired key.", [RecordFields.Key]);
}
