using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens.Documents;

/// <summary>An access token and its use.</summary>
internal static class TokenDocument
{
    public const string Schema = "kvd.token/1";

    /// <param name="use">Null if the connections were not counted.</param>
    /// <param name="line">The connection string, or null if it was issued earlier.</param>
    public static DocumentWriter Json(AccessToken token, TokenUse? use, string? line) => new DocumentWriter(Schema, ok: true)
        .Text("name", token.Name)
        .Text("role", TokenText.WordOf(token.Role))
        .List("prefixes", token.Prefixes, (item, prefix) => item.Bytes("prefix", prefix.Span))
        .Moment("expires_at", token.EndsMs == 0 ? null : (long)token.EndsMs)
        .Number("connections", use?.Connections)
        .Number("outdated_connections", use?.Outdated)
        .Text("connect", line);

    /// <param name="isComplete">Whether all nodes have reported their connections.</param>
    public static string Text(AccessToken token, TokenUse use, bool isComplete)
    {
        var ends = token.EndsMs == 0 ? "" : $", until {DocumentWriter.MomentText((long)token.EndsMs)}";
        var old = use.Outdated > 0
            ? $", {use.Outdated} with an old connection string"
            : isComplete && token.IsBeingReplaced ? ", none with an old connection string" : "";
        return $"{token.Name}: {TokenText.WordOf(token.Role)}{KeysOf(token)}{ends}; {(isComplete ? "" : "at least ")}{use.Connections} "
            + $"{(use.Connections == 1 ? "connection" : "connections")}{old}\n";
    }

    /// <summary>The keys that it allows. Empty: all.</summary>
    public static string KeysOf(AccessToken token) =>
        token.Prefixes.Count == 0 ? "" : $" {string.Join(", ", token.Prefixes.Select(prefix => KeyText.Display(prefix.ToArray())))}";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A client access token.",
        [
            new("name", Shape.Text, "token name"),
            new("role", Shape.OneOf([.. Enum.GetValues<AccessRole>().Select(TokenText.WordOf)]), "its role; write and backup include read"),
            new(
                "prefixes", Shape.List(Shape.Object(new Field("prefix", Shape.Bytes, "a key prefix"))),
                "the prefixes that the token is restricted to; empty: all keys"),
            new("expires_at", Shape.Moment.OrNull(), "when it expires; null: never"),
            new("connections", Shape.Integer.OrNull(), "number of connections that use it; null if they were not counted"),
            new(
                "outdated_connections", Shape.Integer.OrNull(),
                "those of them that use a secret or key that is being rotated out; null if they were not counted"),
            new("connect", Shape.Text.OrNull(), "the kvd:// connection string, with the secret; set only when it is issued"),
        ],
        new Field("changed", Shape.Flag, "only from 'token create': false if --if-absent found the token as asked"));
}
