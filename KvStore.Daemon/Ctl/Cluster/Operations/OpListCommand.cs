using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>`op list`: the operations, the newest last.</summary>
internal sealed class OpListCommand() : CtlCommand("list", "list running and recent cluster operations", "kvctl op list")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskAsync(client, context);
        var all = cluster.Topology.Operations.Select(operation => OperationProgress.Of(operation, cluster)).ToList();
        if (!context.Settings.Json) context.Print(OperationDocument.Table(all));
        else foreach (var progress in all) context.Print(OperationDocument.Json(progress));
        return ExitCode.Done;
    }
}
