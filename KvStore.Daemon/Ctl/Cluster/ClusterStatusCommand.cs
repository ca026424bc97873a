using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Live;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster status`: queries every member and reports the health of the cluster.</summary>
internal sealed class ClusterStatusCommand : CtlCommand
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly Option<bool> _watch = Symbols.Flag("--watch", "refresh every second; press q to quit");
    private readonly Option<TimeSpan?> _wait =
        Symbols.Duration("--wait", "wait up to this long for the cluster to be healthy, also while the node starts or waits for its cluster");

    public ClusterStatusCommand() : base("status", "show the health of the cluster and its nodes", "kvctl cluster status --watch")
    {
        AddOptions(_watch, _wait);
        Exclusive(_watch, _wait);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_watch))
        {
            await using var survey = new LiveSurvey(context);
            return await new LiveView<ClusterHealth>(context, StatusDocument.Json, StatusDocument.Text).RunAsync(survey.AskAsync);
        }

        var cluster = await AwaitHealthAsync(context, parse.GetValue(_wait) ?? TimeSpan.Zero);
        context.Print(StatusDocument.Json(cluster), StatusDocument.Text(cluster, context.Streams.OutIsTerminal && !context.Settings.NoColor));
        return cluster.Level == HealthLevel.Healthy ? ExitCode.Done : ExitCode.Partial;
    }

    /// <summary>Returns the first healthy status, or else the last one.</summary>
    /// <exception cref="KvException">The last attempt has failed, or no attempt can succeed.</exception>
    private static async Task<ClusterHealth> AwaitHealthAsync(CtlContext context, TimeSpan limit)
    {
        var time = context.Streams.Time;
        for (var start = time.GetTimestamp(); ; await Task.Delay(s_pause, time, context.Interrupted))
        {
            try
            {
                // Only a new connection gets the credentials of a cluster that was bootstrapped meanwhile.
                await using var client = await context.ConnectAsync();
                var cluster = await ClusterSurvey.AskAsync(client, context);
                if (cluster.Level == HealthLevel.Healthy || time.GetElapsedTime(start) >= limit) return cluster;
            }
            catch (KvException e) when (time.GetElapsedTime(start) < limit && e.Code is not (KvError.Cancelled or KvError.Unauthorized))
            {
                // The node may be starting, or waiting for the others.
            }
        }
    }
}
