using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Tokens.Documents;

/// <summary>An access token and its use.</summary>
internal static class TokenDocument
{
    public const string Schema = "kvd.token/1";

    private static readonly Fields<ReadOnlyMemory<byte>> s_prefix = new Fields<ReadOnlyMemory<byte>>()
        .Add("prefix", Shape.Bytes, prefix => prefix, "a key prefix");

    private static readonly Fields<(AccessToken Token, TokenUse? Use, string? Line)> s_fields =
        new Fields<(AccessToken Token, TokenUse? Use, string? Line)>()
        .Add("name", Shape.Text, row => row.Token.Name, "token name")
        .Add("role", Shape.Word<AccessRole>(TokenText.WordOf), row => row.Token.Role,
            "its role; write and backup include read")
        .Add("prefixes", s_prefix.List, row => row.Token.Prefixes,
            "the prefixes that the token is restricted to; empty: all keys")
        .Add("read_prefixes", s_prefix.List, row => row.Token.ReadPrefixes, "further prefixes, which it may only read")
        .Add("expires_at", Shape.OptionalMoment, row => row.Token.EndsMs, "when it expires; null: never")
        .Add("connections", Shape.Integer.OrNull(), row => row.Use?.Connections,
            "number of connections that use it, if counted")
        .Add("outdated_connections", Shape.Integer.OrNull(), row => row.Use?.Outdated,
            "those of them that use a secret or key that is being rotated out")
        .Add("connect", Shape.Text.OrNull(), row => row.Line,
            "the kvd:// connection string, with the secret; set only when it is issued");

    /// <param name="use">Null if the connections were not counted.</param>
    /// <param name="line">The connection string, or null if it was issued earlier.</param>
    public static DocumentWriter Json(AccessToken token, TokenUse? use, string? line) =>
        s_fields.Json(Schema, (token, use, line));

    /// <param name="isComplete">Whether all nodes have reported their connections.</param>
    public static string Text(AccessToken token, TokenUse use, bool isComplete)
    {
        var ends = token.EndsMs == 0 ? "" : $", until {DocumentWriter.MomentText((long)token.EndsMs)}";
        var old = use.Outdated > 0
            ? $", {use.Outdated} with an old connection string"
            : isComplete && token.IsBeingReplaced ? ", none with an old connection string" : "";
        return $"{token.Name}: {RightsOf(token)}{ends}; {(isComplete ? "" : "at least ")}{use.Connections} "
            + $"{(use.Connections == 1 ? "connection" : "connections")}{old}\n";
    }

    /// <summary>The role and the prefixes, such as "write a/, b/ and read c/".</summary>
    public static string RightsOf(AccessToken token) => TokenText.WordOf(token.Role)
        + (token.Prefixes.Count == 0 ? "" : $" {ListOf(token.Prefixes)}")
        + (token.ReadPrefixes.Count == 0 ? "" : $" and read {ListOf(token.ReadPrefixes)}");

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "A client access token.",
        new Field("changed", Shape.Flag,
            "only from 'token create' and 'token update': false if the token already had these settings"));

    private static string ListOf(IEnumerable<ReadOnlyMemory<byte>> prefixes) =>
        string.Join(", ", prefixes.Select(prefix => KeyText.Display(prefix.Span)));
}
