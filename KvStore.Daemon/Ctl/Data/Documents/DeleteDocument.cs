using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl.Data.Documents;

/// <summary>The result of `delete --prefix`.</summary>
internal static class DeleteDocument
{
    public const string Schema = "kvd.delete/1";

    private static readonly Fields<Deletion> s_fields = new Fields<Deletion>()
        .Add("prefix", Shape.Bytes, done => done.Prefix, "the key prefix")
        .Add("deleted", Shape.Count, done => done.Deleted, "records that were found and deleted")
        .Add("changed", Shape.Flag, done => done.Deleted > 0, "whether a record was deleted")
        .Add("change_id", Shape.Text.OrNull(), done => done.ChangeId, CommandDocument.IdMeaning);

    public static DocumentWriter Json(ReadOnlySpan<byte> prefix, long deleted, string? changeId = null) =>
        s_fields.Json(Schema, new(prefix.ToArray(), deleted, changeId));

    public static string Text(long deleted) => $"Records deleted: {HumanText.Count(deleted)}.\n";

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "A completed delete by prefix.");

    private sealed record Deletion(byte[] Prefix, long Deleted, string? ChangeId);
}
