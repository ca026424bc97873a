using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>A snapshot file: written, looked at or verified.</summary>
internal sealed record SnapshotDocument(string File, long FileBytes, SnapshotHead Head, SnapshotEnd End, SnapshotTokens? Tokens = null)
{
    public const string Schema = "kvd.snapshot/1";

    private static readonly Fields<SnapshotDocument> s_fields = new Fields<SnapshotDocument>()
        .Add("file", Shape.Text, file => file.File, "its path, or - for a pipe")
        .Add("snapshot_id", Shape.Id, file => file.Head.Id, "unique ID of the snapshot")
        .Add("cluster_id", Shape.Id, file => file.Head.ClusterId, "ID of the source cluster")
        .Add("started_at", Shape.Moment, file => (long)file.Head.BeganAtMs,
            "start time; the snapshot has every strong write acknowledged before it")
        .Add("ended_at", Shape.Moment, file => (long)file.End.EndedAtMs, "end time; the snapshot has no later write")
        .Add("partitions", Shape.Integer, file => file.Head.Partitions,
            "number of partitions; each is captured at one point between start and end")
        .Add("records", Shape.Wide, file => file.Tally.Records, "number of records")
        .Add("expiring", Shape.Wide, file => file.Tally.Expiring, "number of records with a TTL")
        .Add("data_bytes", Shape.Wide, file => file.Tally.Bytes, "total size of keys and values")
        .Add("file_bytes", Shape.Count, file => file.FileBytes, "size of the file")
        .Add("digest", Shape.Hex, file => file.Tally.Digest,
            "digest of the records without a TTL; equal data has an equal digest on any cluster")
        .Add("release", Shape.Text, file => file.Head.Release, "the version of the kvctl that wrote it")
        .Add("verified", Shape.Flag, file => file.IsVerified, "whether every byte was checked")
        .Add("tokens", Shape.Integer, file => file.Tokens?.Tokens.Count ?? 0, "number of access tokens")
        .Include(SnapshotConsistency.Fields, file => file.End)
        .Add("pause_us", Shape.Integer, file => file.End.PauseUs,
            "longest pause of writes, microseconds; a failed attempt counts with its time limit")
        .Add("incremental", Shape.Flag, file => file.IsIncrement,
            "whether this is one increment, so that the counts and the digest cover only its changes")
        .Add("full_partitions", Shape.Integer, file => file.FullPartitions,
            "number of partitions of which the file has all records")
        .Add("increments", Shape.Integer, file => file.Increments,
            "number of increments that were verified with their snapshot; the counts and sizes cover all these files")
        .Add("deleted_snapshots", Shape.Texts, file => file.Deleted.Select(chain => chain.Snapshot),
            "paths of the snapshots that --keep has deleted with their increments");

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

    public DocumentWriter Json() => s_fields.Json(Schema, this);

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

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "A snapshot, an increment (the changes since the previous file), or a verified chain of both.");

    private static string Describe(DeletedChain chain) =>
        $"Deleted {RawArguments.Printable(chain.Snapshot)}" + chain.Increments switch
        {
            0 => ".\n",
            1 => " and 1 increment.\n",
            var count => $" and {HumanText.Count(count)} increments.\n",
        };
}
