using System.Globalization;
using System.Text;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Commands;

/// <summary>The data directory of a stopped node, and what is wrong with it.</summary>
internal static class StorageDocument
{
    public const string Schema = "kvd.storage/1";

    public static DocumentWriter Json(string directory, DataDirectoryReport report, IReadOnlyList<StorageProblem> problems)
    {
        var groups = report.Log.Groups.ToDictionary(group => group.Id);
        var document = new DocumentWriter(Schema, ok: problems.Count == 0)
            .Text("directory", directory)
            .Text("node", report.Member?.Name)
            .Text("cluster_id", report.Cluster is { } cluster ? ClusterIdText.Write(cluster.ClusterId) : null)
            .Wide("incarnation", report.Identity?.Incarnation)
            .Wide("boot", report.Identity?.Boot)
            .List("held", report.Store?.Partitions ?? [], (item, partition) => WritePartition(item, partition, groups.GetValueOrDefault(partition.Id)))
            .List("tables", report.Store?.Tables ?? [], WriteTable);
        document.Json.WriteStartObject("log");
        document
            .Wide("records", (ulong)report.Log.Records).Wide("last_lsn", report.Log.LastLsn.Value).Wide("torn_bytes", (ulong)report.Log.TornBytes)
            .List("segments", report.Log.Segments, WriteSegment);
        document.Json.WriteEndObject();
        return document.List("problems", problems, (item, problem) =>
            item.Text("file", problem.Path).Wide("offset", (ulong)Math.Max(0, problem.Offset)).Text("what", problem.What));
    }

    public static string Text(DataDirectoryReport report, IReadOnlyList<StorageProblem> problems, bool everything)
    {
        var text = new StringBuilder();
        foreach (var problem in problems) text.Append(CultureInfo.InvariantCulture, $"{problem.Path} at {problem.Offset}: {problem.What}\n");
        if (problems.Count > 0) text.Append('\n');
        text.Append(Summary(report)).Append('\n');
        if (!everything) AppendTables(text, report);
        if (problems.Count > 0)
        {
            text.Append(
                CultureInfo.InvariantCulture, $"\n{problems.Count} problems. Nothing was changed. See docs/runbooks/corruption.md.\n");
        }
        else if (everything) text.Append("All files are readable, and no corruption was found. Nothing was changed.\n");
        return text.ToString();
    }

    private static string Summary(DataDirectoryReport report)
    {
        var node = report.Member is { } member
            ? $"Node {member.Name} of cluster {ClusterIdText.Write(report.Cluster!.ClusterId)}"
            : "A node that is not a member of a cluster";
        var tables = report.Store?.Tables ?? [];
        var torn = report.Log.TornBytes == 0 ? "" : $", followed by {report.Log.TornBytes} bytes that were not synced (normal after a crash)";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{node}: {report.Store?.Partitions.Count ?? 0} partitions, "
            + $"{tables.Count} tables with {tables.Sum(t => t.Records)} records in {tables.Sum(t => t.Bytes)} bytes, "
            + $"a WAL of {report.Log.Segments.Count} segments with {report.Log.Records} records up to LSN {report.Log.LastLsn}{torn}.");
    }

    private static void AppendTables(StringBuilder text, DataDirectoryReport report)
    {
        var groups = report.Log.Groups.ToDictionary(group => group.Id);
        var partitions = new TextTable("PARTITION", "GENERATION", "APPLIED", "GC HORIZON", "TERM", "VOTE", "COMMIT", "LOG")
            .Right("PARTITION", "GENERATION", "APPLIED", "GC HORIZON", "TERM", "VOTE", "COMMIT");
        foreach (var partition in report.Store?.Partitions ?? [])
        {
            var group = groups.GetValueOrDefault(partition.Id);
            partitions.Add(
                $"{partition.Id}", $"{partition.Generation.Value}", $"{partition.Applied.Index}", $"{partition.GcHorizon}",
                $"{group?.Term}", $"{group?.Vote}", $"{group?.Commit}", group is { First.Value: > 0 } ? $"{group.First} to {group.Last}" : "-");
        }

        var tables = new TextTable("TABLE", "LEVEL", "BYTES", "RECORDS", "TOMBSTONES", "PARTITIONS").Right("TABLE", "LEVEL", "BYTES", "RECORDS", "TOMBSTONES");
        foreach (var table in report.Store?.Tables ?? [])
            tables.Add(
                $"{table.Number}", $"{table.Level}", $"{table.Bytes}", $"{table.Records}", $"{table.Tombstones}",
                $"{table.FirstPartition} to {table.LastPartition}");
        var segments = new TextTable("SEGMENT", "FIRST LSN", "BYTES", "USED").Right("SEGMENT", "FIRST LSN", "BYTES", "USED");
        foreach (var segment in report.Log.Segments)
            segments.Add($"{segment.Number}", $"{segment.FirstLsn}", $"{segment.Bytes}", $"{segment.UsedBytes}");
        foreach (var table in (TextTable[])[partitions, tables, segments])
        {
            text.Append('\n').Append(table);
        }
    }

    private static void WritePartition(DocumentWriter item, PartitionReport partition, GroupReport? group) => item
        .Number("partition", partition.Id.Value)
        .Number("generation", partition.Generation.Value)
        .Wide("applied_index", partition.Applied.Index.Value)
        .Wide("applied_term", partition.Applied.Term.Value)
        .Wide("floor", partition.GcHorizon.Value)
        .Wide("term", group?.Term.Value)
        .Wide("vote", group?.Vote)
        .Wide("commit_index", group?.Commit.Value)
        .Wide("log_first_index", group?.First.Value)
        .Wide("log_last_index", group?.Last.Value);

    private static void WriteTable(DocumentWriter item, TableReport table) => item
        .Wide("number", table.Number)
        .Number("level", table.Level)
        .Wide("bytes", (ulong)table.Bytes)
        .Wide("records", (ulong)table.Records)
        .Wide("tombstones", (ulong)table.Tombstones)
        .Wide("key_bytes", (ulong)table.KeyBytes)
        .Wide("value_bytes", (ulong)table.ValueBytes)
        .Number("first_partition", table.FirstPartition.Value)
        .Number("last_partition", table.LastPartition.Value);

    private static void WriteSegment(DocumentWriter item, SegmentReport segment) => item
        .Wide("number", segment.Number)
        .Wide("first_lsn", segment.FirstLsn.Value)
        .Wide("bytes", (ulong)segment.Bytes)
        .Wide("used_bytes", (ulong)segment.UsedBytes);
}
