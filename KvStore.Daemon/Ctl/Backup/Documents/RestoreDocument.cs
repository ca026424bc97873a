using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Backup.Documents;

/// <summary>What a restore did.</summary>
/// <param name="Written">The number of records written.</param>
/// <param name="Kept">Records of the cluster whose keys are in the snapshot, too. They stayed as they were.</param>
/// <param name="Expired">Records skipped because they have expired since the snapshot.</param>
/// <param name="Snapshot">What the snapshot holds.</param>
/// <param name="Cluster">What the cluster held afterwards.</param>
internal sealed record RestoreDocument(long Written, long Kept, long Expired, SnapshotTally Snapshot, SnapshotTally Cluster)
{
    public const string Schema = "kvd.restore/1";

    private static readonly Fields<RestoreDocument> s_fields = new Fields<RestoreDocument>()
        .Add("written", Shape.Count, restore => restore.Written, "records that were written")
        .Add("kept", Shape.Count, restore => restore.Kept,
            "records of the snapshot that were skipped because their keys exist")
        .Add("expired", Shape.Count, restore => restore.Expired,
            "records skipped because they have expired since the snapshot")
        .Add("records", Shape.Wide, restore => restore.Cluster.Records, "records in the cluster after the restore")
        .Add("digest", Shape.Hex, restore => restore.Cluster.Digest,
            "digest of the records without a TTL, as in kvd.snapshot/1")
        .Add("equal", Shape.Flag, restore => restore.IsEqual,
            "whether those records match the snapshot exactly, and no skipped key has another value")
        .Add("restored_tokens", Shape.Texts, restore => restore.Tokens, "names of the tokens that were restored")
        .Include(SnapshotConsistency.Fields, restore => restore.Source);

    /// <summary>The end of the newest file that was restored.</summary>
    public SnapshotEnd Source { get; init; } = new(0, []);

    /// <summary>The names of the tokens that were added.</summary>
    public IReadOnlyList<string> Tokens { get; init; } = [];

    /// <summary>Whether a key whose saved record has a TTL was skipped, and has another value.</summary>
    public bool KeepsOtherExpiring { get; init; }

    public bool IsEqual => IsLastingEqual && !KeepsOtherExpiring;

    /// <summary>Records that expire are left out, because some may be gone by now.</summary>
    private bool IsLastingEqual => Snapshot.Lasting == Cluster.Lasting && Snapshot.Digest == Cluster.Digest;

    public DocumentWriter Json() => s_fields.Json(Schema, this);

    public string Text()
    {
        var expired = Expired == 0 ? "" : $"Records that have expired since the snapshot: {HumanText.Count(Expired)}.\n";
        var tokens = Tokens.Count == 0 ? ""
            : HumanText.Wrap($"Tokens restored: {string.Join(", ", Tokens)}. Revoke those that were revoked after the snapshot.");
        return $"{new ImportDocument(Written, Kept).Text()}{expired}The cluster was read back: {Comparison()}\n"
            + $"{SnapshotConsistency.Text(Source)}\n{tokens}";
    }

    private string Comparison()
    {
        if (IsEqual) return "it holds exactly the data of the snapshot.";
        var (here, there) = (HumanText.Count((long)Cluster.Lasting), HumanText.Count((long)Snapshot.Lasting));
        var difference = IsLastingEqual ? "some records with a TTL have other values than in the snapshot."
            : Cluster.Lasting == Snapshot.Lasting
            ? $"it has as many records that do not expire as the snapshot ({there}), but some keys or values differ."
            : $"it differs from the snapshot. It has {here} records that do not expire, and the snapshot {there}.";
        return Kept == 0 ? difference : $"{difference}\n--merge keeps the values of the skipped keys. "
            + "To replace them, use --overwrite with --key or --prefix.";
    }

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "A snapshot that was restored.");
}
