using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token list`: lists the tokens and their connections.</summary>
internal sealed class TokenListCommand() : AdminCommand("list", "list tokens with their roles and connections", "sudo kvctl token list")
{
    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        var known = survey.Known;
        foreach (var token in known.Tokens)
        {
            context.Print(
                TokenDocument.Json(token, survey.Silent.Count == 0 ? survey.UseOf(token) : null, line: null),
                TokenDocument.Text(token, survey.UseOf(token), isComplete: survey.Silent.Count == 0));
        }

        if (survey.Silent.Count > 0) context.Say($"{Spoken.And(survey.Silent)} did not respond, so the connection counts may be too low.");
        if (known.IsChangingKey) context.Say("The old cluster key is still valid: 'sudo kvctl cluster rotate-key --finish' retires it.");
        if (!known.IsSecured)
            context.Say("This cluster is open: any client that reaches a node can read and write. See docs/how-to/secure.md#secure-an-open-cluster.");
        else if (known.Tokens.Count == 0)
            context.Say("There are no tokens yet: 'sudo kvctl token create NAME --prefix PREFIX' creates one.");
        return ExitCode.Done;
    }
}
