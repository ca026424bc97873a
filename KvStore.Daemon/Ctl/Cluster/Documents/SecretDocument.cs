using KvStore.Daemon.Config;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The secret of a cluster.</summary>
internal static class SecretDocument
{
    public const string Schema = "kvd.secret/1";

    public static DocumentWriter Json(byte[] secret) => new DocumentWriter(Schema, ok: true).Text("secret", SecretFile.TextOf(secret));

    public static string Text(byte[] secret) => $"{SecretFile.TextOf(secret)}\n";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The secret of a cluster.", [new("secret", Shape.Pattern("^[0-9a-f]{64}$"), "the content of cluster.secret_file")]);
}
