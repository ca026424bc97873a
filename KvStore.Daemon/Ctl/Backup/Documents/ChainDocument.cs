using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>A snapshot with its increments, as far as the ends of the files tell.</summary>
/// <param name="TimesMs">The times of the restore points before the first problem.</param>
internal sealed record ChainDocument(string File, UInt128? ClusterId, long Bytes, long[] TimesMs, string? Problem)
{
    public const string Schema = "kvd.snapshot-chain/1";

    private (long From, long To) LongestGap => TimesMs.Zip(TimesMs.Skip(1)).DefaultIfEmpty().MaxBy(gap => gap.Second - gap.First);

    public static ChainDocument Of(SnapshotChain chain)
    {
        var (points, problem) = chain.Inspect(FileSummary.Of);
        long[] timesMs = [.. points.Select(point => point.TimeMs)];
        var bytes = chain.Files.Sum(file => file.Bytes);
        return new(chain.SnapshotPath, points.FirstOrDefault()?.Cluster, bytes, timesMs, problem);
    }

    public DocumentWriter Json() => new DocumentWriter(Schema, ok: true)
        .Text("file", File)
        .Text("cluster_id", ClusterId is { } id ? ClusterIdText.Write(id) : null)
        .Wide("file_bytes", (ulong)Bytes)
        .Texts("restore_points", TimesMs.Select(DocumentWriter.MomentText))
        .Number("longest_gap_ms", LongestGap.To - LongestGap.From)
        .Text("problem", Problem);

    public string Text()
    {
        var text = $"{RawArguments.Printable(File)}\n";
        if (ClusterId is { } id)
        {
            var last = TimesMs.Length > 1 ? $" to {DocumentWriter.MomentText(TimesMs[^1])}" : "";
            text += $"  cluster         {ClusterIdText.Write(id)}\n  size            {HumanText.Bytes((ulong)Bytes)}\n"
                + $"  restore points  {HumanText.Count(TimesMs.Length)}: {DocumentWriter.MomentText(TimesMs[0])}{last}\n";
        }

        if (LongestGap is var (from, to) && to > from)
            text += $"  longest gap     {SpokenDuration.Of(TimeSpan.FromMilliseconds(to - from))}, after {DocumentWriter.MomentText(from)}\n";
        return Problem is null ? text : $"{text}  broken          {RawArguments.Printable(Problem)}\n";
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A snapshot with its increments.",
        [
            new("file", Shape.Text, "path of the snapshot"),
            new("cluster_id", Shape.Pattern(ClusterIdText.Pattern).OrNull(), "ID of the source cluster; null if the snapshot cannot be read"),
            new("file_bytes", Shape.Wide, "size of all files"),
            new("restore_points", Shape.List(Shape.Moment), "times for --at, oldest first, up to the first problem"),
            new("longest_gap_ms", Shape.Integer, "longest time between two of them"),
            new("problem", Shape.Text.OrNull(),
                "human-readable: the first file that cannot be used; null if there is none"),
        ]);
}
