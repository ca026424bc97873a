using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster members`: lists the members.</summary>
internal sealed class ClusterMembersCommand() : CtlCommand("members", "list the cluster's members", "kvctl cluster members")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        context.Print(MembersDocument.Json(topology), MembersDocument.Text(topology));
        return ExitCode.Done;
    }
}
