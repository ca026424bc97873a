using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The progress of a long-running command.</summary>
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
        Schema, ok: true, "The progress of a long-running command; printed once a second.",
        [
            new("doing", Shape.Text, "current phase: saving, verifying, restoring, comparing, exporting or importing"),
            new("done", Shape.Fraction(digits: 4).OrNull(), "fraction done, 0 to 1; null if the total is unknown"),
            new("bytes", Shape.Wide, "bytes read or written"),
            new("bytes_per_second", Shape.Fraction(digits: 0), "throughput over the last ten seconds"),
            new("seconds_left", Shape.Fraction(digits: 1).OrNull(), "estimated time remaining"),
        ]);
}
