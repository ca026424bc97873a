using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The result of `node drain`.</summary>
internal static class DrainDocument
{
    public const string Schema = "kvd.drain/1";

    public static DocumentWriter Json(string node, bool isUndone) => new DocumentWriter(Schema, ok: true).Text("node", node).Flag("drained", !isUndone);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A node that was drained until its next restart, or whose drain was undone.",
        [new("node", Shape.Text, "node name"), new("drained", Shape.Flag, "whether the node avoids leading partitions")]);
}
