using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Live;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster status`: queries every member and reports the health of the cluster.</summary>
internal sealed class ClusterStatusCommand : CtlCommand
{
    private readonly Option<bool> _watch = Parameters.Flag("--watch", "refresh every second; press q to quit");

    public ClusterStatusCommand() : base("status", "show the health of the cluster and its nodes", "kvctl cluster status --watch") => Options.Add(_watch);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_watch))
        {
            await using var survey = new LiveSurvey(context);
            return await new LiveView(context, StatusDocument.Json, StatusDocument.Text).RunAsync(survey);
        }

        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskAsync(client, context);
        context.Print(StatusDocument.Json(cluster), StatusDocument.Text(cluster, context.Streams.OutIsTerminal && !context.Settings.NoColor));
        return cluster.Level == HealthLevel.Healthy ? ExitCode.Done : ExitCode.Partial;
    }
}
