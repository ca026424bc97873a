using KvStore.Daemon.Reporting;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What the restore of a prefix did, or would do.</summary>
internal sealed class PrefixRestoreDocument(byte[] prefix, bool isPlan)
{
    public const string Schema = "kvd.prefix-restore/1";

    /// <summary>The end of the newest file that was restored.</summary>
    public SnapshotEnd Source { get; init; } = new(0, []);

    /// <summary>What a plan would do. Empty if this is no plan.</summary>
    public List<(string Action, byte[] Key)> Changes { get; } = [];

    public long Saved { get; set; }

    public long Added { get; set; }

    public long Replaced { get; set; }

    public long Deleted { get; set; }

    public long Kept { get; set; }

    public DocumentWriter Json() => new DocumentWriter(Schema, ok: true)
        .Bytes("prefix", prefix)
        .Flag("plan", isPlan)
        .Wide("saved", (ulong)Saved)
        .Wide("added", (ulong)Added)
        .Wide("replaced", (ulong)Replaced)
        .Wide("deleted", (ulong)Deleted)
        .Wide("kept", (ulong)Kept)
        .Consistency(Source)
        .List("changes", Changes, (item, change) => item.Text("action", change.Action).Bytes("key", change.Key));

    public string Text() => string.Concat(Changes.Select(change => $"{change.Action,-8}{KeyText.Display(change.Key)}\n"))
        + $"{(isPlan ? "Nothing was changed. Records that would be added" : "Records added")}: {HumanText.Count(Added)}, "
        + $"replaced: {HumanText.Count(Replaced)}, deleted: {HumanText.Count(Deleted)}, kept: {HumanText.Count(Kept)}.\n"
        + $"{SnapshotConsistency.Text(Source)}\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The restore of a prefix from a snapshot, or its dry run.",
        [
            new("prefix", Shape.Bytes, "the key prefix, or the key of --key"),
            new("plan", Shape.Flag, "whether this was a dry run"),
            new("saved", Shape.Wide, "records with the prefix in the snapshot, including those that have expired since"),
            new("added", Shape.Wide, "records of the snapshot that the cluster lacked"),
            new("replaced", Shape.Wide, "records that had another value or expiry time"),
            new("deleted", Shape.Wide, "records that the snapshot lacks, or has only as expired"),
            new("kept", Shape.Wide, "records that stay: equal ones, those with a lease, and with --merge all"),
            .. SnapshotConsistency.Fields,
            new("changes", Shape.List(Shape.Object(
                new Field("action", Shape.OneOf("add", "replace", "delete"), "what would happen to the key"),
                new Field("key", Shape.Bytes, "the key"))), "in a dry run, the changes in key order; otherwise empty"),
        ]);
}
