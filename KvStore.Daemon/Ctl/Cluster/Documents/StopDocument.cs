using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>Whether nodes may stop now.</summary>
internal static class StopDocument
{
    public const string Schema = "kvd.stop/1";

    public static DocumentWriter Json(StopSafety safety) => new DocumentWriter(Schema, ok: true)
        .Flag("safe", safety.IsSafe)
        .Number("partitions", safety.PartitionCount)
        .Number("without_majority", safety.WithoutMajority)
        .Number("without_replica", safety.WithoutReplica)
        .Texts("reasons", [.. safety.Reasons, .. safety.Unsaved ?? []]);

    public static string Text(StopSafety safety)
    {
        if (safety.IsSafe)
        {
            return HumanText.Wrap(
                $"Safe: {(safety.Unsaved is null ? "" : "the other nodes have all data, and ")}every partition keeps accepting strong writes.");
        }

        var sentences = new List<string>(safety.Unsaved ?? []);
        if (safety.WithoutReplica > 0) sentences.Insert(0, $"{safety.WithoutReplica} of them could not be read at all");
        var reason = safety.Reasons.Count > 0 ? $", because {Spoken.And(safety.Reasons)}" : "";
        if (safety.WithoutMajority > 0)
            sentences.Insert(0, $"{safety.WithoutMajority} of {safety.PartitionCount} partitions would refuse strong writes{reason}");
        return HumanText.Wrap($"Not safe: {string.Join(". ", sentences)}.");
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "Whether nodes can be stopped safely now.",
        [
            new("safe", Shape.Flag, "whether every partition keeps accepting strong writes"),
            new("partitions", Shape.Integer, "total number of partitions"),
            new("without_majority", Shape.Integer, "partitions that would refuse strong writes"),
            new("without_replica", Shape.Integer, "those of them that could not be read at all"),
            new(
                "reasons", Shape.List(Shape.Text),
                "human-readable reasons against it: nodes and primaries that are already missing, and writes that no other node has"),
        ]);
}
