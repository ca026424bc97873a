using System.Buffers.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>One record of a scan.</summary>
internal static class ScanDocument
{
    public const string Schema = "kvd.scan/1";

    /// <param name="page">The page the record came in: how it was read.</param>
    /// <param name="withValue">Values were asked for.</param>
    /// <param name="isLast">The scan stops at this record.</param>
    public static DocumentWriter Json(
        in ScanRecord record, ScanPage page, ReadConsistency requested, bool withValue, bool isLast,
        bool isCompact = false)
    {
        var document = new DocumentWriter(Schema, ok: true) { IsCompact = isCompact }.Bytes("key", record.Key.Span);
        if (withValue) document.Bytes("value", record.Value.Span);
        else document.Text("value", null);
        return document
            .Revision(record.Revision)
            .Moment("expires_at", (long?)record.ExpiresAtMs)
            .Lease(record.Lease)
            .Text("requested", requested.Name())
            .Text("achieved", page.Achieved.Name())
            .Number("staleness_ms", (long?)page.StalenessMs)
            .Flag("detached", page.Detached)
            .Text("cursor", isLast ? CursorText(page) : null);
    }

    /// <summary>What `--cursor` takes to continue after the page; null when nothing is left.</summary>
    public static string? CursorText(ScanPage page) => page.More ? Base64Url.EncodeToString(page.Cursor.Span) : null;

    /// <summary>Reads what <see cref="CursorText"/> wrote; false for anything else.</summary>
    public static bool TryParseCursor(string text, out ReadOnlyMemory<byte> cursor)
    {
        cursor = default;
        if (text.Length == 0 || !Base64Url.IsValid(text)) return false;
        cursor = Base64Url.DecodeFromChars(text);
        return true;
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "One record of a scan; a scan prints one document for each, in key order.",
        [
            RecordFields.Key,
            new("value", Shape.Bytes.OrNull(), "the record's value; null with --keys-only"),
            .. RecordFields.RevisionFields("the record"),
            new("expires_at", Shape.Moment.OrNull(), "when the record expires; null: never"),
            RecordFields.LeaseField,
            new("requested", Shape.OneOf("local", "quorum", "nearest"), "the requested consistency"),
            new("achieved", Shape.OneOf("local", "quorum", "nearest"), "the consistency of the record's page"),
            new("staleness_ms", Shape.Integer.OrNull(), "upper bound on the staleness of the page; null if unknown"),
            new("detached", Shape.Flag, "whether a replica that served the page was cut off from its primary"),
            new("cursor", Shape.Text.OrNull(), "in the last record: value for --cursor if --limit ended the scan and more records may follow"),
        ]);
}
