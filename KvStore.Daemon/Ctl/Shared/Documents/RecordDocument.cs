using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>A record as `export` prints it and `import` reads it.</summary>
internal static class RecordDocument
{
    public const string Schema = "kvd.record/1";

    public static DocumentWriter Json(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ulong? expiresAtMs) => new DocumentWriter(Schema, ok: true)
        .Bytes("key", key)
        .Bytes("value", value)
        .Moment("expires_at", (long?)expiresAtMs);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A record, as 'kvctl export' prints it and 'kvctl import' reads it.",
        [
            RecordFields.Key,
            new("value", Shape.Bytes, "the record's value"),
            new("expires_at", Shape.Moment.OrNull(), "when the record expires; null: never"),
        ]);
}
