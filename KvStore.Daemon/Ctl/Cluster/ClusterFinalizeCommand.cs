using System.CommandLine;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster finalize-upgrade`: raises the feature level, after which the old release can no longer run in the cluster.</summary>
internal sealed class ClusterFinalizeCommand() : AdminCommand("finalize-upgrade", "enable the features of the new release", "kvctl cluster finalize-upgrade")
{
    public override string Details =>
        "Run this after all nodes are upgraded. It raises the feature level: nodes may then write the new formats, and "
        + "cannot be downgraded. The cluster also does this automatically when all members have run the new release "
        + "for a week.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.Admin.ChangeAsync(new ChangeRequest.FinalizeUpgrade(), cancellation: context.Interrupted);
        context.Print(ClusterChangeDocument.Json(reply, isPlan: false), "Upgrade finalized: all features of this release are enabled.\n");
        return ExitCode.Done;
    }
}
