using System.CommandLine;
using KvStore.Daemon.Ctl.Documents;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster ring`: who holds and who leads which partitions.</summary>
internal sealed class ClusterRingCommand() : CtlCommand("ring", "show what each node holds and leads", "kvctl cluster ring")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var topology = await client.TopologyAsync(cancellation: context.Interrupted);
        context.Print(RingDocument.Json(topology), RingDocument.Text(topology));
        return ExitCode.Done;
    }
}
