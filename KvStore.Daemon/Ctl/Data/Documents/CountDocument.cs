using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Documents;

/// <summary>The result of `scan --count`.</summary>
internal static class CountDocument
{
    public const string Schema = "kvd.count/1";

    /// <param name="oldest">The page that may be the oldest.</param>
    /// <param name="last">The page at which the scan stopped.</param>
    public static DocumentWriter Json(long records, ReadConsistency requested, ScanPage oldest, ScanPage last) => new DocumentWriter(Schema, ok: true)
        .Wide("records", (ulong)records)
        .Text("requested", requested.Name())
        .Text("achieved", oldest.Achieved.Name())
        .Text("cursor", ScanDocument.CursorText(last));

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The number of records that a scan found.",
        [
            new("records", Shape.Wide, "number of records"),
            new("requested", Shape.OneOf("local", "quorum", "nearest"), "the requested consistency"),
            new("achieved", Shape.OneOf("local", "quorum", "nearest"), "the weakest consistency of any page"),
            new("cursor", Shape.Text.OrNull(), "value for --cursor if --limit ended the scan and more records may follow"),
        ]);
}
