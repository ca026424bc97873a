using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>`services [PREFIX]`: shows whether the services run the current values, or waits until they do.</summary>
internal sealed class ServicesCommand : CtlCommand
{
    private readonly Argument<string?> _prefix =
        Symbols.OptionalOperand("PREFIX", "only the services that watch keys with this prefix");
    private readonly RolloutOptions _rollout = new();

    public ServicesCommand()
        : base("services", "show whether services use the current values", "kvctl services {shop}/env/ --wait 1m")
    {
        Arguments.Add(_prefix);
        AddOptions([_rollout.Wait, .. _rollout.Goal]);
    }

    public override string Details =>
        "A service is a process that reports its state: 'exec --restart-on-change', 'watch -- CMD' or the .NET "
        + "configuration provider. The exit status is 0 if each service has passed its trial period with the current "
        + "values, and otherwise 10. Only --min notices a service that has never reported.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = ValueSource.Text(parse.GetValue(_prefix) ?? "", false);
        if (prefix.Length > 0) Require.Key(prefix, Outcome.None);
        var goal = _rollout.GoalOf(parse, prefix);
        var wait = parse.GetValue(_rollout.Wait) ?? TimeSpan.Zero;
        var began = Stopwatch.GetTimestamp();
        using var status = new ServiceStatus(context);
        await using var client = await status.RetryOutagesAsync(context.ConnectToAllAsync, wait);
        await using var survey = new RolloutSurvey(client, goal, waits: wait > TimeSpan.Zero, context.Interrupted);
        var document = await survey.AwaitAsync(wait - Stopwatch.GetElapsedTime(began), context);
        context.ToTheEnd().Print(document.Json(), document.Text());
        return document.Verdict.IsConfirmed ? ExitCode.Done : ExitCode.Partial;
    }
}
