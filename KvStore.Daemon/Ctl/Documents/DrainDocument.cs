using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>A node that lets others lead until it restarts, or may lead again.</summary>
internal static class DrainDocument
{
    public const string Schema = "kvd.drain/1";

    public static DocumentWriter Json(string node, bool isUndone) => new DocumentWriter(Schema, ok: true).Text("node", node).Flag("drained", !isUndone);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A node that lets others lead until it restarts, or may lead again.",
        [new("node", Shape.Text, "its name"), new("drained", Shape.Flag, "whether it leads only what no other node can")]);
}
