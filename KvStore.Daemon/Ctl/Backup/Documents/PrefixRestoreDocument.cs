using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>What the restore of a prefix did, or would do.</summary>
internal sealed record PrefixRestoreDocument(byte[] Prefix, long Saved, PlanDocument Plan, SnapshotEnd Source)
{
    public const string Schema = "kvd.prefix-restore/1";

    private static readonly Fields<PrefixRestoreDocument> s_fields = new Fields<PrefixRestoreDocument>()
        .Add("prefix", Shape.Bytes, restore => restore.Prefix, "the key prefix, or the key of --key")
        .Add("saved", Shape.Count, restore => restore.Saved,
            "records with the prefix in the snapshot, including those that have expired since")
        .Include(PlanDocument.Fields, restore => restore.Plan)
        .Include(SnapshotConsistency.Fields, restore => restore.Source);

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    public string Text() => $"{Plan.Text()}{SnapshotConsistency.Text(Source)}\n";

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The restore of a prefix from a snapshot, or its dry run.");
}
