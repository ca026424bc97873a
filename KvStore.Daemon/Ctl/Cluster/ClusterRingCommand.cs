using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster ring`: shows where the replicas belong, and which nodes lead.</summary>
internal sealed class ClusterRingCommand()
    : CtlCommand("ring", "show where replicas belong, and the primaries per node", "kvctl cluster ring")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskPrimariesAsync(client, context.Interrupted);
        context.Print(RingDocument.Json(cluster), RingDocument.Text(cluster));
        return ExitCode.Done;
    }
}
