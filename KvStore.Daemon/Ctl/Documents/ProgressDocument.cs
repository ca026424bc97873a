using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>How far a long command is.</summary>
internal static class ProgressDocument
{
    public const string Schema = "kvd.progress/1";

    public static DocumentWriter Json(string doing, long bytes, double? share, Throughput pace) => new DocumentWriter(Schema, ok: true)
        .Text("doing", doing)
        .Wide("bytes", (ulong)bytes)
        .Fraction("bytes_per_second", pace.BytesPerSecond, digits: 0)
        .Fraction("done", share, digits: 4)
        .Fraction("seconds_left", pace.Remaining?.TotalSeconds, digits: 1);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "How far a long command is; printed once a second while it runs.",
        [
            new("doing", Shape.Text, "what it does: saving, verifying, restoring, comparing, exporting or importing"),
            new("done", Shape.Number.OrNull(), "how much of the whole, 0 to 1; null if the end is not known"),
            new("bytes", Shape.Wide, "how many it has read or written"),
            new("bytes_per_second", Shape.Number, "over the last ten seconds"),
            new("seconds_left", Shape.Number.OrNull(), "until the end, at this pace; null if it cannot be told"),
        ]);
}
