using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The progress of a long-running command.</summary>
internal static class ProgressDocument
{
    public const string Schema = "kvd.progress/1";

    private static readonly Fields<Step> s_fields = new Fields<Step>()
        .Add("doing", Shape.Text, step => step.Doing,
            "current phase: saving, verifying, restoring, comparing, exporting or importing")
        .Add("bytes", Shape.Count, step => step.Bytes, "bytes read or written")
        .Add("bytes_per_second", Shape.Fraction(digits: 0), step => step.Pace.BytesPerSecond,
            "throughput over the last ten seconds")
        .Add("done", Shape.Fraction(digits: 4).OrNull(), step => step.Share,
            "fraction done, 0 to 1; null if the total is unknown")
        .Add("seconds_left", Shape.Fraction(digits: 1).OrNull(), step => step.Pace.Remaining?.TotalSeconds,
            "estimated time remaining");

    public static DocumentWriter Json(string doing, long bytes, double? share, Throughput pace) =>
        s_fields.Json(Schema, new(doing, bytes, share, pace));

    public static string JsonSchema() =>
        s_fields.JsonSchema(Schema, "The progress of a long-running command; printed once a second.");

    private sealed record Step(string Doing, long Bytes, double? Share, Throughput Pace);
}
