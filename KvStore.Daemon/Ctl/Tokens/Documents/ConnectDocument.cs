using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Tokens.Documents;

/// <summary>The connection string of a token that need not exist yet.</summary>
internal static class ConnectDocument
{
    public const string Schema = "kvd.connect/1";

    public static DocumentWriter Json(string name, string line) => new DocumentWriter(Schema, ok: true).Text("name", name).Text("connect", line);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A connection string that was derived without a cluster.",
        [new("name", Shape.Text, "token name"), new("connect", Shape.Text, "the kvd:// connection string, with the secret")]);
}
