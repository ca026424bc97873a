using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>`token rotate`: gives a client another line. The one before works until somebody says that it ends.</summary>
internal sealed class TokenRotateCommand : OrderCommand
{
    private readonly Argument<string> _name = Parameters.Operand("NAME", "as 'kvctl token list' shows it");
    private readonly Option<bool> _finish = Parameters.Flag("--finish", "end the line before: all clients have the new one");
    private readonly Option<bool> _force = Parameters.Flag("--force", "also if clients are still connected with it; without --finish: replace a second line that is lost");

    public TokenRotateCommand() : base("rotate", "give a client another line, and end the old one", "sudo kvctl token rotate shop")
    {
        Arguments.Add(_name);
        foreach (Option option in (Option[])[_finish, _force]) Options.Add(option);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        var token = survey.Find(parse.GetRequiredValue(_name));
        if (token.Name == AccessToken.Anybody) throw new KvException(KvError.InvalidRequest, "the token anybody has no secret", Outcome.NotApplied);
        if (token.IsBeingReplaced && !parse.GetValue(_finish) && !parse.GetValue(_force))
            throw new KvException(KvError.ConditionFailed, $"{token.Name} has a second line already", Outcome.NotApplied) { Advice = $"when all clients have it: 'sudo kvctl token rotate {token.Name} --finish'. If it is lost, --force makes another one in its place" };
        if (parse.GetValue(_finish)) await FinishAsync(context, client, survey, token, parse.GetValue(_force));
        else
        {
            await TokenLine.PrintAsync(context, client, hash => token with { NextHash = hash }, token.Secrets);
            if (!context.Settings.Json) context.Say($"The line before works, too, until 'sudo kvctl token rotate {token.Name} --finish'.");
        }

        return ExitCode.Done;
    }

    private static async Task FinishAsync(CtlContext context, KvClient client, TokenSurvey survey, AccessToken token, bool isForced)
    {
        if (!token.IsBeingReplaced) throw new KvException(KvError.InvalidRequest, $"{token.Name} has only one line", Outcome.NotApplied) { Advice = $"'sudo kvctl token rotate {token.Name}' makes another one first" };
        if (!isForced) survey.RequireNoOutdated([token]);
        var next = token.Replaced();
        await client.ChangeAsync(new ChangeRequest.Admit(next, token.Secrets), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => !known.Tokens.Any(other => other.Name == token.Name && other.IsBeingReplaced), context.Interrupted);
        context.Print(TokenDocument.Json(next, survey.UseOf(next), line: null), $"Only the new line of {token.Name} lets clients in.\n");
    }
}
