using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token rotate`: issues a new secret for a token. The old one stays valid until the operator passes --finish.</summary>
internal sealed class TokenRotateCommand : AdminCommand
{
    private readonly Argument<string> _name = Parameters.Operand("NAME", "name of the token, from 'kvctl token list'");
    private readonly Option<bool> _finish = Parameters.Flag("--finish", "retire the old secret, once all clients have the new connection string");
    private readonly Option<bool> _force = Parameters.Flag(
        "--force", "with --finish: proceed even if clients still use the old secret; without --finish: reissue the new connection string if you lost it");

    public TokenRotateCommand() : base("rotate", "issue a new secret for a token", "sudo kvctl token rotate shop")
    {
        Arguments.Add(_name);
        AddOptions(_finish, _force);
    }

    public override string Details => "Prints a new connection string. The old one stays valid until you repeat the command with --finish.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        var token = survey.Find(parse.GetRequiredValue(_name));
        if (token.Name == AccessToken.Anybody) throw new KvException(KvError.InvalidRequest, "the token anybody has no secret", Outcome.NotApplied);
        if (token.IsBeingReplaced && !parse.GetValue(_finish) && !parse.GetValue(_force))
            throw new KvException(KvError.ConditionFailed, $"{token.Name} is already being rotated", Outcome.NotApplied)
            {
                Advice = $"when all clients have the new connection string, run 'sudo kvctl token rotate {token.Name} --finish'. If it is lost, "
                    + "--force issues a replacement",
            };
        if (parse.GetValue(_finish)) await FinishAsync(context, client, survey, token, parse.GetValue(_force));
        else
        {
            var secret = TokenLine.DrawSecret();
            var rotated = token with { NextHash = AccessToken.HashOf(secret) };
            var line = await TokenLine.IssueAsync(context, client, rotated, secret, token.Secrets);
            TokenLine.PrintOnce(context, TokenDocument.Json(rotated, use: null, line), line);
            if (!context.Settings.Json) context.Say($"The old connection string stays valid until 'sudo kvctl token rotate {token.Name} --finish'.");
        }

        return ExitCode.Done;
    }

    private static async Task FinishAsync(CtlContext context, KvClient client, TokenSurvey survey, AccessToken token, bool isForced)
    {
        if (!token.IsBeingReplaced)
        {
            throw new KvException(KvError.InvalidRequest, $"{token.Name} is not being rotated", Outcome.NotApplied)
            {
                Advice = $"'sudo kvctl token rotate {token.Name}' starts a rotation",
            };
        }

        if (!isForced) survey.RequireNoOutdated([token]);
        var next = token.Replaced();
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(next, token.Secrets), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => !known.Tokens.Any(other => other.Name == token.Name && other.IsBeingReplaced), context.Interrupted);
        context.Print(TokenDocument.Json(next, survey.UseOf(next), line: null), $"Only the new connection string of {token.Name} is valid now.\n");
    }
}
