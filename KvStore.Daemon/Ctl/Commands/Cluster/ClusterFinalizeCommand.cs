using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster finalize-upgrade`: the cluster uses what the new release can do, and the old one cannot run in it any more.</summary>
internal sealed class ClusterFinalizeCommand() : OrderCommand("finalize-upgrade", "keep the new release, and use all that is new", "kvctl cluster finalize-upgrade")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var reply = await client.ChangeAsync(new ChangeRequest.FinalizeUpgrade(), cancellation: context.Interrupted);
        context.Print(ChangeDocument.Json(reply, isPlan: false), "The cluster uses all that its release can do.\n");
        return ExitCode.Done;
    }
}
