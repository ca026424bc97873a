using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>Who may read and write.</summary>
internal static class TokenDocument
{
    public const string Schema = "kvd.token/1";

    /// <param name="use">Null if nobody has asked.</param>
    /// <param name="line">All that a client needs. Null if it was shown before.</param>
    public static DocumentWriter Json(AccessToken token, TokenUse? use, string? line) => new DocumentWriter(Schema, ok: true)
        .Text("name", token.Name)
        .Text("role", WordOf(token.Role))
        .List("prefixes", token.Prefixes, (item, prefix) => item.Bytes("prefix", prefix.Span))
        .Moment("expires_at", token.EndsMs == 0 ? null : (long)token.EndsMs)
        .Number("connections", use?.Connections)
        .Number("outdated_connections", use?.Outdated)
        .Text("connect", line);

    /// <param name="isComplete">Whether all nodes have said who is connected.</param>
    public static string Text(AccessToken token, TokenUse use, bool isComplete)
    {
        var ends = token.EndsMs == 0 ? "" : $", until {DocumentWriter.MomentText((long)token.EndsMs)}";
        var old = use.Outdated > 0 ? $", {use.Outdated} with an old line" : isComplete && token.IsBeingReplaced ? ", none with an old line" : "";
        return $"{token.Name}: {WordOf(token.Role)}{KeysOf(token)}{ends}; {(isComplete ? "" : "at least ")}{use.Connections} {(use.Connections == 1 ? "connection" : "connections")}{old}\n";
    }

    /// <summary>The keys that it allows. Empty: all.</summary>
    public static string KeysOf(AccessToken token) => token.Prefixes.Count == 0 ? "" : $" {string.Join(", ", token.Prefixes.Select(prefix => KeyText.Display(prefix.ToArray())))}";

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A token that lets clients in.",
        [
            new("name", Shape.Text, "its name"),
            new("role", Shape.OneOf([.. Enum.GetValues<AccessRole>().Select(WordOf)]), "what it allows: each allows what those before it allow, too"),
            new("prefixes", Shape.List(Shape.Object(new Field("prefix", Shape.Bytes, "bytes with which keys begin"))), "it allows these keys; empty: all"),
            new("expires_at", Shape.Moment.OrNull(), "when it ends; null: never"),
            new("connections", Shape.Integer.OrNull(), "how many clients are connected with it; null if nobody was asked"),
            new("outdated_connections", Shape.Integer.OrNull(), "those of them that use a secret or a key that is being replaced; null as above"),
            new("connect", Shape.Text.OrNull(), "a kvd:// string, all that a client needs, with the secret; null if it was shown before"),
        ]);

    public static string WordOf(AccessRole role) => role.ToString().ToLowerInvariant();
}
