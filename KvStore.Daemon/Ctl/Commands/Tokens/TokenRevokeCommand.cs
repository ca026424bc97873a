using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>`token revoke`: within a second, nobody gets in with it any more.</summary>
internal sealed class TokenRevokeCommand : OrderCommand
{
    private readonly Argument<string> _name = Parameters.Operand("NAME", "as 'kvctl token list' shows it");

    public TokenRevokeCommand() : base("revoke", "let a client in no more", "sudo kvctl token revoke shop") => Arguments.Add(_name);

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var name = parse.GetRequiredValue(_name);
        await using var client = await context.ConnectAsync();
        var reply = await client.ChangeAsync(new ChangeRequest.Revoke(name), cancellation: context.Interrupted);
        var silent = (await TokenSurvey.AskAsync(client, context.Interrupted)).Silent;
        if (silent.Count > 0) context.Say($"{Spoken.And(silent)} may not have heard of it. Until then, {(silent.Count == 1 ? "it serves" : "they serve")} this client, and what it writes there is merged later.");
        context.Print(ChangeDocument.Json(reply, isPlan: false), $"{name} is revoked. Its connections end within a second.\n");
        return ExitCode.Done;
    }
}
