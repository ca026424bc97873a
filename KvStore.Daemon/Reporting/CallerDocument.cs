using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>What a caller of the HTTP API may do.</summary>
internal static class CallerDocument
{
    public const string Schema = "kvd.whoami/1";

    /// <param name="token">Null for a caller that needs none.</param>
    public static DocumentWriter Json(string node, bool isSecured, AccessToken? token) => new DocumentWriter(Schema, ok: true)
        .Text("node", node)
        .Flag("secured", isSecured)
        .Text("token", token?.Name)
        .Text("role", TokenText.WordOf(token?.Role ?? AccessRole.Write))
        .BytesList("prefixes", token?.Prefixes ?? [])
        .BytesList("read_prefixes", token?.ReadPrefixes ?? []);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What a caller of the HTTP API may do.",
        [
            new("node", Shape.Text, "the node that answered"),
            new("secured", Shape.Flag, "whether the cluster needs tokens"),
            new("token", Shape.Text.OrNull(), "the name of the caller's token; null on an open cluster"),
            new("role", Shape.OneOf([.. Enum.GetValues<AccessRole>().Select(TokenText.WordOf)]), "its role; write and backup include read"),
            new("prefixes", Shape.List(Shape.Bytes), "the prefixes of the keys that it allows; empty: all keys"),
            new("read_prefixes", Shape.List(Shape.Bytes), "further prefixes, which it may only read"),
        ]);
}
