using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The state of a cluster key rotation.</summary>
internal static class KeyRotationDocument
{
    public const string Schema = "kvd.key/1";

    public static DocumentWriter Json(bool isChanging) => new DocumentWriter(Schema, ok: true).Flag("old_key_counts", isChanging);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The state of a cluster key rotation.",
        [new("old_key_counts", Shape.Flag, "whether old connection strings are still valid, until 'kvctl cluster rotate-key --finish'")]);
}
