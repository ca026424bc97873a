using KvStore.Core.Health;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>Whether nodes may stop now.</summary>
internal static class StopDocument
{
    public const string Schema = "kvd.stop/1";

    private static readonly Fields<StopSafety> s_fields = new Fields<StopSafety>()
        .Add("safe", Shape.Flag, safety => safety.IsSafe, "whether every partition keeps accepting strong writes")
        .Add("partitions", Shape.Integer, safety => safety.PartitionCount, "total number of partitions")
        .Add("without_majority", Shape.Integer, safety => safety.WithoutMajority,
            "partitions that would refuse strong writes")
        .Add("without_replica", Shape.Integer, safety => safety.WithoutReplica,
            "those of them that could not be read at all")
        .Add("reasons", Shape.Texts, safety => [.. safety.Reasons, .. safety.Unsaved ?? []],
            "human-readable reasons against the stop: nodes and primaries that are already missing, and writes that no "
            + "other node has");

    public static DocumentWriter Json(StopSafety safety) => s_fields.Json(Schema, safety);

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

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "Whether nodes can be stopped safely now.");
}
