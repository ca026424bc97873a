using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`check`: the health of the cluster as a monitoring plugin.</summary>
internal sealed class CheckCommand : CtlCommand
{
    private readonly Option<TimeSpan?> _snapshotAge =
        Symbols.Duration("--snapshot-age", "warn if the newest full snapshot is older than this, or missing");

    public CheckCommand() : base("check", "run a health check for Nagios or Icinga", "kvctl check --snapshot-age 36h")
    {
        Options.Add(_snapshotAge);
        More =
        [
            new HelpSection("Exit status of this command", [
                new("0", "OK: the cluster is healthy"),
                new("1",
                    "WARNING: the cluster is degraded, moves are paused, a rolling restart has halted, backups are "
                    + "missing, late or unusable, or a token or certificate expires soon"),
                new("2", "CRITICAL: the cluster refuses some requests, or no node responds"),
                new("3", "UNKNOWN: invalid command line, invalid token, or the cluster is not bootstrapped")]),
        ];
    }

    public override int CodeOfFailure(int usual) => MonitoringState.Unknown;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        try
        {
            await using var client = await context.ConnectAsync();
            var cluster = await ClusterSurvey.AskAsync(client, context);
            var age = parse.GetValue(_snapshotAge);
            var isEmpty = cluster.Level == HealthLevel.Healthy && BackupDiagnosis.LackOf(cluster, age) is not null
                && await BackupDiagnosis.IsEmptyAsync(client, context);
            var state = MonitoringState.Of(cluster, age, context.Streams.Time.GetUtcNow(), isEmpty);
            state = state.With(await ServiceDiagnosis.AskAsync(client, context.Interrupted));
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
