using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster rotate-key`: somebody may know the key of the cluster who should not, such as whoever has the disk of a former member.</summary>
internal sealed class ClusterRotateKeyCommand : OrderCommand
{
    private readonly Option<bool> _finish = Parameters.Flag("--finish", "end the key before: all clients have new lines");
    private readonly Option<bool> _force = Parameters.Flag("--force", "also if clients are still connected with old lines; tokens without a new one are revoked");

    public ClusterRotateKeyCommand() : base("rotate-key", "give the cluster another key, and end the old one", "sudo kvctl cluster rotate-key")
    {
        foreach (Option option in (Option[])[_finish, _force]) Options.Add(option);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new ChangeKeyRequest(parse.GetValue(_finish));
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        if (request.EndsOlder && !parse.GetValue(_force)) RequireNewLines(survey);
        await client.ChangeKeyAsync(request, cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.IsChangingKey != request.EndsOlder, context.Interrupted);
        context.Print(KeyDocument.Json(isChanging: !request.EndsOlder), request.EndsOlder ? "Only the new key counts. Invitations and lines from before are dead.\n" : Next(survey.Known));
        return ExitCode.Done;
    }

    /// <summary>Tokens without one end together with the key.</summary>
    private static void RequireNewLines(TokenSurvey survey)
    {
        survey.RequireNoOutdated(survey.Known.Tokens);
        var without = survey.Known.Tokens.Where(token => token.Name != AccessToken.Anybody && !token.IsBeingReplaced).Select(token => token.Name).ToList();
        if (survey.Known.IsChangingKey && without.Count > 0)
            throw new KvException(KvError.ConditionFailed, $"no new line was made for {string.Join(", ", without)}", Outcome.NotApplied) { Advice = $"'sudo kvctl token rotate {without[0]}' makes one. To revoke these tokens instead, add --force" };
    }

    private static string Next(TokensReply known)
    {
        var clients = known.Tokens.Where(token => token.Name != AccessToken.Anybody).Select(token => $"  sudo kvctl token rotate {token.Name}\n").ToList();
        return $"The cluster has a new key, and the old one still counts.\n{(clients.Count > 0 ? $"Give each client a new line:\n{string.Concat(clients)}" : "")}Then end the old key:\n  sudo kvctl cluster rotate-key --finish\n";
    }
}
