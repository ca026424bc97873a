using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>A snapshot with its increments, as far as the ends of the files tell.</summary>
/// <param name="TimesMs">The times of the restore points before the first problem.</param>
internal sealed record ChainDocument(string File, UInt128? ClusterId, long Bytes, long[] TimesMs, string? Problem)
{
    public const string Schema = "kvd.snapshot-chain/1";

    private static readonly Fields<ChainDocument> s_fields = new Fields<ChainDocument>()
        .Add("file", Shape.Text, chain => chain.File, "path of the snapshot")
        .Add("cluster_id", Shape.Id.OrNull(), chain => chain.ClusterId,
            "ID of the source cluster; null if the snapshot cannot be read")
        .Add("file_bytes", Shape.Count, chain => chain.Bytes, "size of all files")
        .Add("restore_points", Shape.List(Shape.Moment), chain => chain.TimesMs,
            "times for --at, oldest first, up to the first problem")
        .Add("longest_gap_ms", Shape.Integer, chain => chain.LongestGap.To - chain.LongestGap.From,
            "longest time between two of them")
        .Add("problem", Shape.Text.OrNull(), chain => chain.Problem,
            "human-readable: the first file that cannot be used");

    private (long From, long To) LongestGap => TimesMs.Zip(TimesMs.Skip(1)).DefaultIfEmpty().MaxBy(gap => gap.Second - gap.First);

    public static ChainDocument Of(SnapshotChain chain)
    {
        var (points, problem) = chain.Inspect(FileSummary.Of);
        long[] timesMs = [.. points.Select(point => point.TimeMs)];
        var bytes = chain.Files.Sum(file => file.Bytes);
        return new(chain.SnapshotPath, points.FirstOrDefault()?.Cluster, bytes, timesMs, problem);
    }

    public DocumentWriter Json() => s_fields.Json(Schema, this);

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

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "A snapshot with its increments.");
}
