using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>`token list`: who may read and write.</summary>
internal sealed class TokenListCommand() : OrderCommand("list", "see who may read and write", "sudo kvctl token list")
{
    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        var known = survey.Known;
        foreach (var token in known.Tokens)
        {
            context.Print(TokenDocument.Json(token, survey.Silent.Count == 0 ? survey.UseOf(token) : null, line: null), TokenDocument.Text(token, survey.UseOf(token), isComplete: survey.Silent.Count == 0));
        }

        if (survey.Silent.Count > 0) context.Say($"{Spoken.And(survey.Silent)} did not say who is connected there.");
        if (known.IsChangingKey) context.Say("The old key of the cluster still counts: 'sudo kvctl cluster rotate-key --finish' ends it.");
        if (!known.IsSecured) context.Say("This cluster is open: everybody who reaches a node may read and write. 'Secure an open cluster' in docs/operations.md says how to change that.");
        else if (known.Tokens.Count == 0) context.Say("There is no token yet: 'sudo kvctl token create NAME' makes one.");
        return ExitCode.Done;
    }
}
