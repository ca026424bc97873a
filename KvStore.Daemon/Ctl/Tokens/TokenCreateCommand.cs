using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token create`: creates an access token for a secured cluster.</summary>
internal sealed class TokenCreateCommand : AdminCommand
{
    private readonly Argument<string> _name =
        Parameters.Operand("NAME", "name of the token, such as the service that uses it; the name 'anybody' grants access to clients without a token");
    private readonly Option<AccessRole> _role =
        Parameters.Word("--role", "ROLE", "monitor (status only), read, write (default), or backup (read, and save snapshots)",
        "monitor, read, write or backup",
        (string word, out AccessRole role) => Enum.TryParse(word, ignoreCase: true, out role) && TokenText.WordOf(role) == word, AccessRole.Write);
    private readonly Option<string[]> _prefixes = Parameters.Repeated("--prefix", "PREFIX", "restrict the token to keys with this prefix");
    private readonly Option<TimeSpan?> _expires = Parameters.Duration("--expires", "expire the token after this duration");
    private readonly Option<string?> _secretFile = Parameters.Text(
        "--secret-file", "FILE", "derive the token's secret from NAME and this file, such as the output of 'kvctl cluster new-secret', instead of drawing it");
    private readonly Option<bool> _ifAbsent = Parameters.Flag("--if-absent", "succeed without a change if the token exists as asked");

    public TokenCreateCommand() : base("create", "create a token and print its connection string", "sudo kvctl token create shop --prefix {shop}/")
    {
        Arguments.Add(_name);
        _role.CompletionSources.Clear();
        _role.CompletionSources.Add([.. Enum.GetValues<AccessRole>().Select(TokenText.WordOf)]);
        AddOptions(_role, _prefixes, _expires, _secretFile, _ifAbsent);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_role) is AccessRole.Monitor or AccessRole.Backup && parse.GetValue(_prefixes) is [_, ..])
            throw new UsageException("--prefix needs the role read or write, because a monitor reads no keys, and a backup all");
        var (name, file) = (parse.GetRequiredValue(_name), parse.GetValue(_secretFile));
        if (name == AccessToken.Anybody && file is not null) throw new UsageException($"the token {name} has no secret: leave out --secret-file");
        var secret = name == AccessToken.Anybody ? [] : file is null ? TokenLine.DrawSecret() : TokenLine.SecretOf(name, file);
        await using var client = await context.ConnectAsync();
        var known = await client.Admin.TokensAsync(cancellation: context.Interrupted);
        if (parse.GetValue(_expires) is not null && client.ClusterTimeMs == 0)
            throw new KvException(KvError.Unavailable, "the node does not know the cluster time yet", Outcome.NotApplied) { Advice = "try again in a moment" };
        var token = new AccessToken(name, parse.GetValue(_role))
        {
            Prefixes = [.. parse.GetValue(_prefixes)!.Select(prefix => (ReadOnlyMemory<byte>)RawArguments.ToBytes(prefix))],
            Hash = AccessToken.HashOf(secret),
            EndsMs = parse.GetValue(_expires) is { } life ? client.ClusterTimeMs + (ulong)life.TotalMilliseconds : 0,
        };
        if (known.Tokens.FirstOrDefault(other => other.Name == name) is { } existing)
        {
            if (!parse.GetValue(_ifAbsent)) throw Exists(name, "");
            await ConfirmAsync(context, client, existing, token, file is null ? null : secret);
        }
        else if (name == AccessToken.Anybody) await AdmitAnybodyAsync(context, client, token, wasOpen: !known.IsSecured);
        else
        {
            var line = await TokenLine.IssueAsync(context, client, token, secret);
            var document = TokenDocument.Json(token, use: null, line).Flag("changed", true);
            if (file is null) TokenLine.PrintOnce(context, document, line);
            else context.Print(document, line + "\n");
        }

        return ExitCode.Done;
    }

    /// <summary>Reports a token that exists already. With its secret, the connection string is printed again.</summary>
    /// <exception cref="KvException">The token is not as asked.</exception>
    private static async Task ConfirmAsync(CtlContext context, KvClient client, AccessToken existing, AccessToken asked, byte[]? secret)
    {
        if (existing.Role != asked.Role) throw Exists(asked.Name, $", with the role {TokenText.WordOf(existing.Role)}");
        if (!PrefixesOf(existing).SetEquals(PrefixesOf(asked))) throw Exists(asked.Name, ", with other prefixes");
        if (existing.EndsMs == 0 != (asked.EndsMs == 0)) throw Exists(asked.Name, existing.EndsMs == 0 ? ", and never expires" : ", and expires");
        if (existing.EndsMs != 0 && existing.EndsMs <= client.ClusterTimeMs) throw Exists(asked.Name, ", and has expired");
        if (secret is not null && !existing.Has(asked.Hash.Span)) throw Exists(asked.Name, ", with another secret");
        var line = secret is null ? null : TokenLine.Of(client, await client.Admin.TopologyAsync(cancellation: context.Interrupted), asked.Name, secret);
        context.Print(TokenDocument.Json(existing, use: null, line).Flag("changed", false), line is null ? "" : line + "\n");
        if (!context.Settings.Json) context.Say($"The token {asked.Name} exists already, so nothing has changed.");

        static HashSet<string> PrefixesOf(AccessToken token) => [.. token.Prefixes.Select(prefix => Convert.ToHexString(prefix.Span))];
    }

    private static KvException Exists(string name, string how) =>
        new(KvError.InvalidRequest, $"a token named {name} already exists{how}", Outcome.NotApplied) { Advice = AdviceForExisting(name) };

    /// <summary>The token for callers without a secret has none to rotate.</summary>
    private static string AdviceForExisting(string name) => name == AccessToken.Anybody
        ? $"to change what it allows, first run 'sudo kvctl token revoke {name}'; that disconnects all clients without a token"
        : $"'sudo kvctl token rotate {name}' prints a new connection string, and the old one keeps working. For other permissions, use another name";

    /// <summary>Creates the anonymous token. It has no secret, so there is no connection string to print.</summary>
    private static async Task AdmitAnybodyAsync(CtlContext context, KvClient client, AccessToken token, bool wasOpen)
    {
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(token), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.Tokens.Any(other => other.Name == AccessToken.Anybody), context.Interrupted);
        if (wasOpen)
        {
            context.Say(
                "Members now use TLS. The cluster key was sent unencrypted before, so rotate it: run 'sudo kvctl cluster rotate-key', "
                + "and then again with --finish.");
        }

        context.Print(
            TokenDocument.Json(token, use: null, line: null).Flag("changed", true),
            $"Clients without a token may now {TokenText.WordOf(token.Role)}{TokenDocument.KeysOf(token)}. To undo, "
            + $"run 'sudo kvctl token revoke {token.Name}'.\n");
    }
}
