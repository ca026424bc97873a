using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What the restore of a prefix did, or would do.</summary>
internal sealed class PrefixRestoreDocument(byte[] prefix, bool isPlan)
{
    public const string Schema = "kvd.prefix-restore/1";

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
        .Wide("kept", (ulong)Kept);

    public string Text() => $"{(isPlan ? "Nothing was changed. Records that would be added" : "Records added")}: {HumanText.Count(Added)}, "
        + $"replaced: {HumanText.Count(Replaced)}, deleted: {HumanText.Count(Deleted)}, kept: {HumanText.Count(Kept)}.\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The restore of a prefix from a snapshot, or its dry run.",
        [
            new("prefix", Shape.Bytes, "the key prefix"),
            new("plan", Shape.Flag, "whether this was a dry run"),
            new("saved", Shape.Wide, "records with the prefix in the snapshot, including those that have expired since"),
            new("added", Shape.Wide, "records of the snapshot that the cluster lacked"),
            new("replaced", Shape.Wide, "records that had another value or expiry time"),
            new("deleted", Shape.Wide, "records that the snapshot lacks, or has only as expired"),
            new("kept", Shape.Wide, "records that stay: equal ones, those with a lease, and with --merge all"),
        ]);
}
