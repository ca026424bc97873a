using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What became of the key of the cluster.</summary>
internal static class KeyDocument
{
    public const string Schema = "kvd.key/1";

    public static DocumentWriter Json(bool isChanging) => new DocumentWriter(Schema, ok: true).Flag("old_key_counts", isChanging);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What became of the key of the cluster.",
        [new("old_key_counts", Shape.Flag, "whether clients with old lines still get in, until 'kvctl cluster rotate-key --finish'")]);
}
