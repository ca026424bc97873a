using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>What the restore of a prefix did, or would do.</summary>
internal sealed record PrefixRestoreDocument(byte[] Prefix, long Saved, PlanDocument Plan, SnapshotEnd Source)
{
    public const string Schema = "kvd.prefix-restore/1";

    public DocumentWriter Json() =>
        Plan.AppendTo(new DocumentWriter(Schema, ok: true).Bytes("prefix", Prefix).Wide("saved", (ulong)Saved)).Consistency(Source);

    public string Text() => $"{Plan.Text()}{SnapshotConsistency.Text(Source)}\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The restore of a prefix from a snapshot, or its dry run.",
        [
            new("prefix", Shape.Bytes, "the key prefix, or the key of --key"),
            new("saved", Shape.Wide, "records with the prefix in the snapshot, including those that have expired since"),
            .. PlanDocument.Fields,
            .. SnapshotConsistency.Fields,
        ]);
}
