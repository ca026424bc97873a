using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token create`: creates an access token for a secured cluster.</summary>
internal sealed class TokenCreateCommand : AdminCommand
{
    private readonly Argument<string> _name =
        Symbols.Operand("NAME", "name of the token, such as the service that uses it; the name 'anybody' grants access to clients without a token");
    private readonly RightsOptions _rights = new("write (default)");
    private readonly Option<bool> _allKeys = Symbols.Flag("--all-keys", "let the role apply to every key");
    private readonly Option<TimeSpan?> _expires = Symbols.Duration("--expires", "expire the token after this duration");
    private readonly Option<string?> _secretFile = Symbols.Text(
        "--secret-file", "FILE",
        "derive the token's secret from NAME and this file, such as the output of 'kvctl cluster new-secret', "
        + "instead of choosing it randomly");
    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent",
        "succeed without a change if the token exists with these rights");

    public TokenCreateCommand() : base("create", "create a token and print its connection string", "sudo kvctl token create shop --prefix {shop}/")
    {
        Arguments.Add(_name);
        AddOptions(_rights.Role, _rights.Prefixes, _rights.ReadPrefixes, _allKeys, _expires, _secretFile, _ifAbsent);
        AddOptions(Doubt.Option());
        Exclusive(_allKeys, _rights.Prefixes);
        Exclusive(_allKeys, _rights.ReadPrefixes);
    }

    public override string Details =>
        "The roles read and write need --prefix or --all-keys. With --read-prefix alone, the role is read.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (name, file) = (parse.GetRequiredValue(_name), parse.GetValue(_secretFile));
        if (name == AccessToken.Anybody && file is not null) throw new UsageException($"the token {name} has no secret: leave out --secret-file");
        var secret = name == AccessToken.Anybody ? [] : file is null ? TokenLine.DrawSecret() : TokenLine.SecretOf(name, file);
        var unlimited = new AccessToken(name, AccessRole.Write) { Hash = AccessToken.HashOf(secret) };
        var token = _rights.Create(unlimited, parse);
        await using var client = await context.ConnectAsync();
        var known = await client.Admin.TokensAsync(cancellation: context.Interrupted);
        TokenName.RefuseSecret(name, known, KvError.InvalidRequest);
        var nowMs = known.TimeMs;
        if (parse.GetValue(_expires) is { } lifetime) token = token with { EndsMs = TokenLine.EndOf(lifetime, nowMs) };
        if (known.Tokens.FirstOrDefault(other => other.Name == name) is { } existing)
        {
            if (!parse.GetValue(_ifAbsent)) throw Exists(name, "");
            await ConfirmAsync(context, client, existing, token, file is null ? null : secret, nowMs);
            return ExitCode.Done;
        }

        if (token is { Role: AccessRole.Read or AccessRole.Write, Prefixes.Count: 0 } && !parse.GetValue(_allKeys))
            throw new UsageException("say which keys the token may use: give --prefix PREFIX, or --all-keys");
        await RightsOptions.CheckNewPrefixesAsync(client, token, before: null, context);
        Doubt.Refuse(null, context);
        if (name == AccessToken.Anybody) await AdmitAnybodyAsync(context, client, token, wasOpen: !known.IsSecured);
        else
        {
            var line = await IssueAsync(context, client, token, secret);
            var document = TokenDocument.Json(token, use: null, line).Flag("changed", true);
            if (file is null) TokenLine.PrintOnce(context, document, line);
            else context.Print(document, line + "\n");
        }

        return ExitCode.Done;
    }

    private static async Task<string> IssueAsync(CtlContext context, KvClient client, AccessToken token, byte[] secret)
    {
        try
        {
            return await TokenLine.IssueAsync(context, client, token, secret);
        }
        catch (KvException refusal) when (refusal.Code == AccessToken.SecretRevoked)
        {
            throw new KvException(refusal.Code, refusal.Message, Outcome.NotApplied)
            {
                Advice = "the same name and --secret-file always give that secret. For a new one, give this token "
                    + "a new file from 'kvctl cluster new-secret', or another name",
            };
        }
    }

    /// <summary>Reports a token that exists already. With its secret, the connection string is printed again.</summary>
    /// <exception cref="KvException">The token is not as asked.</exception>
    private static async Task ConfirmAsync(
        CtlContext context, KvClient client, AccessToken existing, AccessToken asked, byte[]? secret, ulong nowMs)
    {
        if (existing.Role != asked.Role) throw Exists(asked.Name, $", with the role {TokenText.WordOf(existing.Role)}");
        if (!existing.HasRightsOf(asked)) throw Exists(asked.Name, ", with other prefixes");
        if (existing.EndsMs == 0 != (asked.EndsMs == 0)) throw Exists(asked.Name, existing.EndsMs == 0 ? ", and never expires" : ", and expires");
        if (existing.EndsMs != 0 && existing.EndsMs <= nowMs) throw Exists(asked.Name, ", and has expired");
        if (secret is not null && !existing.Has(asked.Hash.Span)) throw Exists(asked.Name, ", with another secret");
        var line = secret is null ? null : TokenLine.Of(client, await client.Admin.TopologyAsync(cancellation: context.Interrupted), asked.Name, secret);
        context.Print(TokenDocument.Json(existing, use: null, line).Flag("changed", false), line is null ? "" : line + "\n");
        if (!context.Settings.Json) context.Say($"The token {asked.Name} exists already, so nothing has changed.");
    }

    private static KvException Exists(string name, string how) =>
        new(KvError.InvalidRequest, $"a token named {name} already exists{how}", Outcome.NotApplied) { Advice = AdviceForExisting(name) };

    /// <summary>The token for callers without a secret has none to rotate.</summary>
    private static string AdviceForExisting(string name)
    {
        var update = $"'sudo kvctl token update {name}' changes what it allows";
        var rotate = $"'sudo kvctl token rotate {name}' prints a new connection string, and the old one keeps working";
        return name == AccessToken.Anybody ? update : $"{rotate}. {update}";
    }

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
            $"Clients without a token may now {TokenDocument.RightsOf(token)}. To undo, "
            + $"run 'sudo kvctl token revoke {token.Name}'.\n");
    }
}
