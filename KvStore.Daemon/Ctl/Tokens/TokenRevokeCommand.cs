using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token revoke`: revokes a token. The nodes refuse it within a second.</summary>
internal sealed class TokenRevokeCommand : AdminCommand
{
    private readonly Argument<string> _name = Symbols.Name("NAME", "name of the token, from 'kvctl token list'");
    private readonly Option<bool> _ifPresent = Symbols.Flag("--if-present", "succeed without a change if there is no such token");
    private readonly Option<bool> _yes = Doubt.Option();

    public TokenRevokeCommand() : base("revoke", "revoke a token and close its connections", "sudo kvctl token revoke shop")
    {
        Arguments.Add(_name);
        AddOptions(_ifPresent, _yes);
        _yes.Hidden = true;
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var name = parse.GetRequiredValue(_name);
        await using var client = await context.ConnectAsync();
        if (SecretMask.HasSecret(name))
        {
            var known = await client.Admin.TokensAsync(cancellation: context.Interrupted);
            TokenName.RefuseSecret(name, known, KvError.NotFound);
        }

        ChangeReply reply;
        try
        {
            reply = await client.Admin.ChangeAsync(new ChangeRequest.Revoke(name), cancellation: context.Interrupted);
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound && parse.GetValue(_ifPresent))
        {
            reply = new ChangeReply { Version = (await client.Admin.TopologyAsync(cancellation: context.Interrupted)).Version };
            context.Print(ClusterChangeDocument.Json(reply, isPlan: false).Flag("changed", false), "There is no such token, so nothing has changed.\n");
            return ExitCode.Done;
        }

        await TokenSurvey.SpreadAsync(client, known => known.Tokens.All(token => token.Name != name), context.Interrupted);
        var silent = (await TokenSurvey.AskAsync(client, context.Interrupted)).Silent;
        if (silent.Count > 0)
        {
            context.Say($"{Spoken.And(silent)} may not know of the revocation yet. Until then, "
                + $"{(silent.Count == 1 ? "it serves" : "they serve")} this client, and what it writes there is merged later.");
        }

        context.Print(ClusterChangeDocument.Json(reply, isPlan: false).Flag("changed", true), $"{name} is revoked. Its connections close within a second.\n");
        return ExitCode.Done;
    }
}
