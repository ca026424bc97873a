using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Doctor;
using KvStore.Daemon.Ctl.Help;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>`check`: the health of the cluster as a monitoring plugin.</summary>
internal sealed class CheckCommand : CtlCommand
{
    private readonly Option<TimeSpan?> _snapshotAge = Parameters.Duration("--snapshot-age", "warn when the newest nightly snapshot is older, or when there is none");

    public CheckCommand() : base("check", "a plugin for Nagios, Icinga and the like", "kvctl check --snapshot-age 36h")
    {
        Options.Add(_snapshotAge);
        More =
        [
            new HelpSection("Exit status of this command", [
                new("0", "OK: the cluster is healthy"), new("1", "WARNING: it is degraded, or the snapshot is too old"),
                new("2", "CRITICAL: something is refused, or no node answers"), new("3", "UNKNOWN: the command line is wrong, the token is not valid, or there is no cluster yet")]),
        ];
    }

    public override int CodeOfFailure(int usual) => MonitoringState.Unknown;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        try
        {
            await using var client = await context.ConnectAsync();
            var cluster = await ClusterSurvey.AskAsync(client, context);
            var state = MonitoringState.Of(cluster, parse.GetValue(_snapshotAge), context.Streams.Time.GetUtcNow());
            context.Print(StatusDocument.Json(cluster), state.Line);
            return state.Code;
        }
        catch (KvException e)
        {
            var state = MonitoringState.Of(CtlError.Of(e));
            if (context.Settings.Json) context.Fail(CtlError.Of(e));
            else context.Print(state.Line);
            return state.Code;
        }
    }
}
