using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Reporting;

/// <summary>What a caller of the HTTP API may do.</summary>
internal static class CallerDocument
{
    public const string Schema = "kvd.whoami/1";

    private static readonly Fields<Caller> s_fields = new Fields<Caller>()
        .Add("node", Shape.Text, caller => caller.Node, "the node that answered")
        .Add("secured", Shape.Flag, caller => caller.IsSecured, "whether the cluster needs tokens")
        .Add("token", Shape.Text.OrNull(), caller => caller.Token?.Name,
            "the name of the caller's token; null on an open cluster")
        .Add("role", Shape.Word<AccessRole>(TokenText.WordOf), caller => caller.Token?.Role ?? AccessRole.Write,
            "its role; write and backup include read")
        .Add("prefixes", Shape.List(Shape.Bytes), caller => caller.Token?.Prefixes ?? [],
            "the prefixes of the keys that it allows; empty: all keys")
        .Add("read_prefixes", Shape.List(Shape.Bytes), caller => caller.Token?.ReadPrefixes ?? [],
            "further prefixes, which it may only read");

    /// <param name="token">Null for a caller that needs none.</param>
    public static DocumentWriter Json(string node, bool isSecured, AccessToken? token) =>
        s_fields.Json(Schema, new(node, isSecured, token));

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "What a caller of the HTTP API may do.");

    private sealed record Caller(string Node, bool IsSecured, AccessToken? Token);
}
