using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The certificates of the cluster's CAs.</summary>
internal static class AuthorityDocument
{
    public const string Schema = "kvd.ca/1";

    public static DocumentWriter Json(string pem) => new DocumentWriter(Schema, ok: true).Text("pem", pem);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The CA certificates that verify the HTTP API of all nodes.",
        [new("pem", Shape.Text, "the content of a CA file: one certificate, or the old and the new one during a key rotation")]);
}
