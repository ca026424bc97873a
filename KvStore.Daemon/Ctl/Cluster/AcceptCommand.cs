using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`node admit` and `cluster acknowledge`: an operator accepts that acknowledged writes may be missing.</summary>
internal sealed class AcceptCommand(AcceptedRisk risk, string name, string description, string example) : AdminCommand(name, description, example)
{
    public static AcceptCommand Admit() => new(AcceptedRisk.Clone, "admit", "force the local node to use its cloned data", "sudo kvctl node admit");

    public static AcceptCommand Acknowledge() => new(
        AcceptedRisk.Rollback, "acknowledge", "clear the report that a node ran on an old copy",
        "sudo kvctl cluster acknowledge");

    public override string Details => risk == AcceptedRisk.Clone
        ? "A node that starts on a cloned (file-by-file copied) data directory waits until the other members have checked it. While one of them is down, "
            + "this command lets the node take part anyway. Use it only if the original directory has not been used since it was copied, "
            + "or if the missing member is permanently lost: an old clone can lose acknowledged writes."
        : "The cluster reports a node that ran on an old copy of its data, such as a restored VM image, because acknowledged writes may be missing. "
            + "This command clears that report. It does not restore any writes.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.Admin.AcceptAsync(new AcceptRequest(risk), cancellation: context.Interrupted);
        context.Print(AcceptDocument.Json(reply), AcceptDocument.Text(risk, reply));
        return ExitCode.Done;
    }
}
