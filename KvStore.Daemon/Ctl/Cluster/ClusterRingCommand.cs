using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster ring`: shows which nodes hold and lead which partitions.</summary>
internal sealed class ClusterRingCommand() : CtlCommand("ring", "show replicas and primaries per node", "kvctl cluster ring")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        context.Print(RingDocument.Json(topology), RingDocument.Text(topology));
        return ExitCode.Done;
    }
}
