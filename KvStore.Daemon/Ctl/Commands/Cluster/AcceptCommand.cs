using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`node admit` and `cluster acknowledge`: an operator accepts that acknowledged writes may be missing.</summary>
internal sealed class AcceptCommand(AcceptedRisk risk, string name, string description, string example) : OrderCommand(name, description, example)
{
    public static AcceptCommand Admit() => new(AcceptedRisk.Clone, "admit", "let this host's node vote on a cloned directory", "sudo kvctl node admit");

    public static AcceptCommand Acknowledge() =>
        new(AcceptedRisk.Rollback, "acknowledge", "end the report that a node ran on an old copy", "sudo kvctl cluster acknowledge");

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.AcceptAsync(new AcceptRequest(risk), cancellation: context.Interrupted);
        context.Print(AcceptDocument.Json(reply), AcceptDocument.Text(risk, reply));
        return ExitCode.Done;
    }
}
