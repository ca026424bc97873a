using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl.Data.Documents;

/// <summary>The result of `delete --prefix`.</summary>
internal static class DeleteDocument
{
    public const string Schema = "kvd.delete/1";

    public static DocumentWriter Json(ReadOnlySpan<byte> prefix, long deleted, string? changeId = null) =>
        new DocumentWriter(Schema, ok: true).Bytes("prefix", prefix).Wide("deleted", (ulong)deleted)
            .Flag("changed", deleted > 0).Text("change_id", changeId);

    public static string Text(long deleted) => $"Records deleted: {HumanText.Count(deleted)}.\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A completed delete by prefix.",
        [
            new("prefix", Shape.Bytes, "the key prefix"),
            new("deleted", Shape.Wide, "records that were found and deleted"),
            new("changed", Shape.Flag, "whether a record was deleted"),
            new("change_id", Shape.Text.OrNull(), CommandDocument.IdMeaning),
        ]);
}
