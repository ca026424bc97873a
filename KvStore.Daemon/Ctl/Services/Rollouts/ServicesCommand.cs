using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Rollouts;

/// <summary>`services [PREFIX]`: shows whether the services run the current values, or waits until they do.</summary>
internal sealed class ServicesCommand : CtlCommand
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly Argument<string?> _prefix =
        Parameters.OptionalOperand("PREFIX", "only the services that watch keys with this prefix");
    private readonly Option<TimeSpan?> _wait =
        Parameters.Duration("--wait", "wait up to this long until each service has confirmed the current values");
    private readonly Option<long?> _min =
        Parameters.Number("--min", "N", "require at least this many services (default 1)", 1, ushort.MaxValue);
    private readonly Option<bool> _ignoreLost =
        Parameters.Flag("--ignore-lost", "ignore services that have exited or not reported for 15 s");
    private readonly Option<string[]> _names =
        Parameters.Repeated("--service", "NAME", "judge and count only this unit, or this program outside a unit");

    public ServicesCommand()
        : base("services", "show whether services run the current values", "kvctl services {shop}/env/ --wait 1m")
    {
        Arguments.Add(_prefix);
        AddOptions(_wait, _min, _names, _ignoreLost);
    }

    public override string Details =>
        "The exit status is 0 if each service runs the current values and has passed its trial with them, and otherwise "
        + "10. A wait ends early if a service fails with them. 'exec --restart-on-change', 'watch -- CMD' and the .NET "
        + "configuration provider report their states. Only --min notices a service that has never reported.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = ValueSource.Text(parse.GetValue(_prefix) ?? "", false);
        if (prefix.Length > 0) Require.Key(prefix, Outcome.None);
        var goal = new RolloutGoal(prefix, (int?)parse.GetValue(_min), parse.GetValue(_ignoreLost))
        {
            Names = parse.GetValue(_names) ?? [],
        };
        if (goal.Names.Contains("")) throw new UsageException("--service is empty: give a name from the column SERVICE");
        var wait = parse.GetValue(_wait) ?? TimeSpan.Zero;
        var began = Stopwatch.GetTimestamp();
        using var status = new ServiceStatus(context);
        await using var client = await status.RetryOutagesAsync(context.ConnectToAllAsync, wait);
        await using var survey = new RolloutSurvey(client, goal, waits: wait > TimeSpan.Zero, context.Interrupted);
        var document = await survey.AskAsync();
        while (!document.Verdict.IsFinal && Stopwatch.GetElapsedTime(began) < wait)
        {
            if (context.Streams.ErrorIsTerminal)
            {
                var rows = document.Verdict.Services.Where(row => !row.Report.HasEnded).ToList();
                status.Say($"waiting; confirmed services: {rows.Count(row => row.IsConfirmed)} of {rows.Count}");
            }

            await Task.Delay(s_pause, context.Interrupted);
            document = await survey.AskAsync();
        }

        context.ToTheEnd().Print(document.Json(), document.Text());
        return document.Verdict.IsConfirmed ? ExitCode.Done : ExitCode.Partial;
    }
}
