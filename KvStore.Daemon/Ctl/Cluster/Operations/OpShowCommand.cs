using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>`op show`: one operation, and what it waits for.</summary>
internal sealed class OpShowCommand : CtlCommand
{
    private readonly Argument<ulong> _id = OpWaitCommand.Id();

    public OpShowCommand() : base("show", "show an operation's progress and what blocks it", "kvctl op show 12") => Arguments.Add(_id);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskAsync(client, context);
        var id = parse.GetValue(_id);
        var operation = OperationWait.Find(cluster.Topology, id) ?? throw OperationWait.NotBegun(id);
        var progress = OperationProgress.Of(operation, cluster);
        context.Print(OperationDocument.Json(progress), OperationDocument.Text(progress));
        return ExitCode.Done;
    }
}
