using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>A snapshot file: written, looked at or verified.</summary>
internal sealed record SnapshotDocument(string File, long FileBytes, SnapshotHead Head, SnapshotEnd End, SnapshotTokens? Tokens = null)
{
    public const string Schema = "kvd.snapshot/1";

    /// <summary>Whether every byte was checked.</summary>
    public bool IsVerified { get; init; }

    /// <summary>Whether it describes one increment, and so only changes.</summary>
    public bool IsIncrement { get; init; }

    /// <summary>The number of increments that the tally and the size include, beside their snapshot.</summary>
    public int Increments { get; init; }

    public SnapshotTally Tally { get; init; } = End.Tally;

    /// <summary>The chains that --keep has deleted after the save.</summary>
    public IReadOnlyList<DeletedChain> Deleted { get; init; } = [];

    private int FullPartitions => End.Partitions.Count(partition => !partition.IsIncremental);

    public DocumentWriter Json() => new DocumentWriter(Schema, ok: true)
        .Text("file", File)
        .Text("snapshot_id", ClusterIdText.Write(Head.Id))
        .Text("cluster_id", ClusterIdText.Write(Head.ClusterId))
        .Moment("started_at", (long)Head.BeganAtMs)
        .Moment("ended_at", (long)End.EndedAtMs)
        .Number("partitions", Head.Partitions)
        .Wide("records", Tally.Records)
        .Wide("expiring", Tally.Expiring)
        .Wide("data_bytes", Tally.Bytes)
        .Wide("file_bytes", (ulong)FileBytes)
        .Text("digest", $"{Tally.Digest:x16}")
        .Text("release", Head.Release)
        .Flag("verified", IsVerified)
        .Number("tokens", Tokens?.Tokens.Count ?? 0)
        .Consistency(End)
        .Number("pause_us", End.PauseUs)
        .Flag("incremental", IsIncrement)
        .Number("full_partitions", FullPartitions)
        .Number("increments", Increments)
        .Texts("deleted_snapshots", Deleted.Select(chain => chain.Snapshot));

    /// <summary>An increment takes two lines, because a timer logs one each minute.</summary>
    public string Text(bool withPause = false)
    {
        var (name, size, records) = (RawArguments.Printable(File), HumanText.Bytes((ulong)FileBytes), HumanText.Count((long)Tally.Records));
        var pause = withPause && End.PauseUs > 0 ? $" Writes paused for at most {(End.PauseUs + 999L) / 1_000} ms." : "";
        var moment = HumanText.Wrap(SnapshotConsistency.Text(End) + pause);
        if (IsIncrement)
            return $"{name}: {size}, changed keys: {records}{(FullPartitions > 0 ? $", partitions in full: {FullPartitions}" : "")}\n{moment}";
        var expiring = Tally.Expiring > 0 ? $" ({HumanText.Count((long)Tally.Expiring)} of them expire)" : "";
        return $"""
            {name}: {(IsVerified ? "complete and intact" : "complete")}
              taken     {DocumentWriter.MomentText((long)Head.BeganAtMs)} to {DocumentWriter.MomentText((long)End.EndedAtMs)}
              cluster   {ClusterIdText.Write(Head.ClusterId)}, {Head.Partitions} partitions, kvd {RawArguments.Printable(Head.Release)}
              records   {records}{expiring}
              tokens    {Tokens?.Tokens.Count ?? 0}
              size      {HumanText.Bytes(Tally.Bytes)} of keys and values, {size} in {(Increments > 0 ? $"{Increments + 1} files" : "the file")}
            {moment}{string.Concat(Deleted.Select(Describe))}
            """;
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A snapshot, an increment, or a verified restore point.",
        [
            new("file", Shape.Text, "its path, or - for a pipe"),
            new("snapshot_id", Shape.Pattern(ClusterIdText.Pattern), "unique ID of the snapshot"),
            new("cluster_id", Shape.Pattern(ClusterIdText.Pattern), "ID of the source cluster"),
            new("started_at", Shape.Moment, "start time; the snapshot has every strong write acknowledged before it"),
            new("ended_at", Shape.Moment, "end time; the snapshot has no later write"),
            new("partitions", Shape.Integer, "number of partitions; each is captured at one point between start and end"),
            new("records", Shape.Wide, "number of records"),
            new("expiring", Shape.Wide, "number of records with a TTL"),
            new("data_bytes", Shape.Wide, "total size of keys and values"),
            new("file_bytes", Shape.Wide, "size of the file"),
            new("digest", Shape.Pattern("^[0-9a-f]{16}$"), "digest of the records without a TTL; equal data has an equal digest on any cluster"),
            new("release", Shape.Text, "the version of the kvctl that wrote it"),
            new("verified", Shape.Flag, "whether every byte was checked"),
            new("tokens", Shape.Integer, "number of access tokens"),
            .. SnapshotConsistency.Fields,
            new("pause_us", Shape.Integer, "longest pause of writes, microseconds; a failed attempt counts with its time limit"),
            new("incremental", Shape.Flag, "whether this is one increment, so that the counts and the digest are of its changes"),
            new("full_partitions", Shape.Integer, "number of partitions of which the file has all records"),
            new("increments", Shape.Integer, "number of increments that were verified with their snapshot; the counts and sizes are of all"),
            new("deleted_snapshots", Shape.List(Shape.Text),
                "paths of the snapshots that --keep has deleted with their increments"),
        ]);

    private static string Describe(DeletedChain chain) =>
        $"Deleted {RawArguments.Printable(chain.Snapshot)}" + chain.Increments switch
        {
            0 => ".\n",
            1 => " and 1 increment.\n",
            var count => $" and {HumanText.Count(count)} increments.\n",
        };
}
