using System.Security.Cryptography;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>The certificates of the cluster's CAs.</summary>
internal static class AuthorityDocument
{
    public const string Schema = "kvd.ca/1";

    public static DocumentWriter Json(IReadOnlyList<byte[]> certificates) => new DocumentWriter(Schema, ok: true).Text("pem", Text(certificates));

    public static string Text(IReadOnlyList<byte[]> certificates) =>
        string.Concat(certificates.Select(certificate => PemEncoding.WriteString("CERTIFICATE", certificate) + "\n"));

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The CA certificates that verify the HTTP API of all nodes.",
        [new("pem", Shape.Text, "the content of a CA file: one certificate, or the old and the new one during a key rotation")]);
}
