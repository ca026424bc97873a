using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>A snapshot file: written, looked at or verified.</summary>
internal static class SnapshotDocument
{
    public const string Schema = "kvd.snapshot/1";

    /// <param name="verified">Every byte was checked.</param>
    public static DocumentWriter Json(string file, long fileBytes, SnapshotHead head, SnapshotEnd end, bool verified, SnapshotTokens? tokens = null)
    {
        var tally = end.Tally;
        return new DocumentWriter(Schema, ok: true)
            .Text("file", file)
            .Text("snapshot_id", ClusterIdText.Write(head.Id))
            .Text("cluster_id", ClusterIdText.Write(head.ClusterId))
            .Moment("started_at", (long)head.BeganAtMs)
            .Moment("ended_at", (long)end.EndedAtMs)
            .Number("partitions", head.Partitions)
            .Wide("records", tally.Records)
            .Wide("expiring", tally.Expiring)
            .Wide("data_bytes", tally.Bytes)
            .Wide("file_bytes", (ulong)fileBytes)
            .Text("digest", $"{tally.Digest:x16}")
            .Text("release", head.Release)
            .Flag("verified", verified)
            .Number("tokens", tokens?.Tokens.Count ?? 0);
    }

    public static string Text(string file, long fileBytes, SnapshotHead head, SnapshotEnd end, bool verified, SnapshotTokens? tokens = null)
    {
        var tally = end.Tally;
        var expiring = tally.Expiring > 0 ? $" ({HumanText.Count((long)tally.Expiring)} of them expire)" : "";
        return $"""
            {RawArguments.Printable(file)}: {(verified ? "complete and intact" : "complete")}
              taken     {DocumentWriter.MomentText((long)head.BeganAtMs)} to {DocumentWriter.MomentText((long)end.EndedAtMs)}
              cluster   {ClusterIdText.Write(head.ClusterId)}, {head.Partitions} partitions, kvd {RawArguments.Printable(head.Release)}
              records   {HumanText.Count((long)tally.Records)}{expiring}
              tokens    {tokens?.Tokens.Count ?? 0}
              size      {HumanText.Bytes(tally.Bytes)} of keys and values, {HumanText.Bytes((ulong)fileBytes)} in the file

            """;
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A snapshot file.",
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
        ]);
}
