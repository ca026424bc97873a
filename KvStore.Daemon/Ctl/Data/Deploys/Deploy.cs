using System.Diagnostics;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Data.Deploys;

/// <summary>
/// The part of `sync --wait` around its writes: it waits for the services, and undoes a change that has failed.
/// </summary>
/// <param name="client">It must know all nodes, because one may fail during the wait.</param>
internal sealed class Deploy(KvClient client, RolloutGoal goal, TimeSpan wait, CtlContext context)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private readonly CtlContext _output = context.ToTheEnd();
    private readonly Revert _revert = new(client, goal.Prefix, context);
    private readonly Stopwatch _clock = new();
    private Baseline _before = null!;
    private RolloutGoal _goal = null!;

    /// <summary>Set if nothing is written, and a service has failed.</summary>
    private EarlierChange? _earlier;

    public required bool Undoes { get; init; }

    /// <summary>Compares the keys with the source again.</summary>
    public required Func<Task<bool>> EqualsSource { get; init; }

    /// <summary>Whether that comparison covers a key.</summary>
    public required Func<ReadOnlyMemory<byte>, bool> Compares { get; init; }

    private TimeSpan Left => _clock.Elapsed < wait ? wait - _clock.Elapsed : TimeSpan.Zero;

    /// <summary>Waits for the services that are still starting or in a rollout. Call it before the plan.</summary>
    public async Task AwaitCalmAsync()
    {
        var show = NewLog("before the change: ");
        while (true)
        {
            await using var survey = new RolloutSurvey(client, goal with { Names = [] }, false, context.Interrupted);
            var services = await survey.AskAsync();
            _before = new Baseline(services.Verdict, goal);
            if (!_before.IsSettling || Left == TimeSpan.Zero)
            {
                foreach (var risk in services.Risks) context.Warn(risk);
                return;
            }

            show(services);
            await Task.Delay(s_pause, context.Interrupted);
        }
    }

    /// <summary>Notes what an undo needs. Call it before the writes.</summary>
    /// <exception cref="KvException">Too few services run.</exception>
    public async Task PrepareAsync(KeyPlan plan, bool writes)
    {
        if (writes && _before.Missing > 0)
        {
            var message = $"--min asks for {goal.MinServices} services, but the number that run is {_before.Running}. "
                + "Nothing was written";
            throw new KvException(KvError.InvalidRequest, message, Outcome.NotApplied)
            {
                Advice = "start the missing ones, or lower --min to restart the others anyway",
            };
        }

        if (writes && ServiceCensus.NamesOf(_before.Failed.Select(row => row.Report.Process)) is { } failed)
            context.Warn($"These services have failed before this change, and may not serve during it: {failed}");
        if (writes && Undoes) await _revert.PrepareAsync(plan);
        if (!writes && _before.Blaming.Any())
            _earlier = await EarlierChange.FindAsync(client, goal.Prefix, context.Interrupted);
        _goal = _before.GoalAfter(_before.Blaming.Where(row => _earlier?.Explains(row.Report) == true));
    }

    /// <returns>The exit status.</returns>
    public async Task<int> FinishAsync(PlanOutcome outcome)
    {
        _output.Flush();
        if (context.Settings.Json && outcome.UndoText is not "") context.Warn(outcome.UndoText.TrimEnd());
        var document = new DeployDocument(outcome.Result, DeployResult.Unknown, "", Services: null);
        try
        {
            var show = NewLog();
            while (true)
            {
                await using var survey = new RolloutSurvey(client, _goal, waits: true, context.Interrupted)
                {
                    Compares = Compares,
                    Show = show,
                };
                document = document with { Services = await survey.AwaitAsync(Left, context) };
                var inverse = await InverseAsync(document.Services.Verdict, outcome);
                if (!survey.IsOutdated) Show(document.Services, advises: inverse is null);
                var isEqual = await DespiteOutagesAsync(EqualsSource);

                // Another writer has changed a value, and changed it back. The confirmations may be those of its value.
                if (survey.IsOutdated && isEqual && Left > TimeSpan.Zero) continue;
                document = await UndoAsync(document, isEqual ? inverse : null)
                    ?? Concluded(document, isEqual && !survey.IsOutdated);
                break;
            }
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            var written = outcome.Applied.Count > 0
                ? "The change was written, and is not undone."
                : "Nothing was written.";
            document = document with { Message = $"The wait has ended early, because {CauseOf(failure)}. {written}" };
        }

        var advice = document.Result is DeployResult.Undone or DeployResult.Confirmed ? "" : outcome.UndoText;
        _output.Print(document.Json(), $"{advice}{document.Message}\n");
        return document.Result == DeployResult.Confirmed ? ExitCode.Done : ExitCode.Partial;
    }

    private static string Leftovers(RolloutVerdict verdict)
    {
        var waiting = verdict.Services.Where(row => row.Report is { HasEnded: false } report
            && report.Has(ServiceMarks.AwaitsTurn)).Select(row => row.Report.Process.Host).Distinct().Order().ToList();
        var hosts = ServicesDocument.Escaped(string.Join(", ", waiting));
        return "The services are not confirmed with the previous values."
            + (waiting is [] ? "" : $" The change may still run on {hosts}, until the rollout goes on.");
    }

    private string CauseOf(Exception failure) =>
        context.Interrupted.IsCancellationRequested || failure is not KvException error
            ? "kvctl was interrupted"
            : ServiceStatus.Text(error);

    /// <summary>Begins a wait, and returns what logs its events.</summary>
    private Action<ServicesDocument> NewLog(string heading = "")
    {
        var log = new RolloutLog();
        _clock.Restart();
        return services => log.LinesOf(services, _clock.Elapsed).ForEach(line => context.Warn(heading + line));
    }

    private async Task<bool> DespiteOutagesAsync(Func<Task<bool>> read)
    {
        using var status = new ServiceStatus(context);
        return await status.RetryOutagesAsync(read, Left);
    }

    private void Show(ServicesDocument services, bool advises = true)
    {
        if (!context.Settings.Json) _output.Print(services.Text(advises, namesRisks: false));
        _output.Flush();
    }

    private DeployDocument Concluded(DeployDocument document, bool isEqual)
    {
        var verdict = document.Services!.Verdict;
        var (result, message) = (isEqual, verdict.IsConfirmed) switch
        {
            (true, true) => (DeployResult.Confirmed, "The keys equal the source, and the services run them."),
            (true, false) =>
                (DeployResult.Unconfirmed, $"The change is not confirmed, and is still in place.{WhyKept(verdict)}"),
            _ when document.Plan.Counts.Skipped > 0 =>
                (DeployResult.Differs, "The change is in place only in part, because keys were skipped."),
            _ => (DeployResult.Differs,
                "The change is no longer in place as a whole: another writer has changed the keys."),
        };
        return document with { Result = result, Message = message };
    }

    private string WhyKept(RolloutVerdict verdict) => !Undoes ? ""
        : verdict.FinalFailures.Count == 0 && new ServiceCensus(verdict.Reports).Unhealthy.Any()
            ? " It is not undone, because a check that fails after its trial may have another cause."
        : verdict.FinalFailures.Count == 0 ? " It is not undone, because no service has finally rejected it."
        : _earlier is { Plan: null } ? $" It is not undone, because {_earlier.Obstacle}."
        : _earlier?.Plan?.Command is { Stamp.Id: var id }
            ? $" The last command may not be the cause, so it is not undone. To undo it: kvctl undo {id}"
        : " It is not undone, because the failure may have another cause.";

    /// <returns>The writes that revert the change, if that alone has made a service fail. Otherwise null.</returns>
    private async Task<List<WriteOperation>?> InverseAsync(RolloutVerdict verdict, PlanOutcome outcome)
    {
        if (!Undoes || !verdict.FinalFailures.Any(failure => failure.Report.BlamesRecords)) return null;
        if (_earlier is { Plan: { } plan } && _before.Blaming.Any(row => _earlier.Explains(row.Report)))
            return [.. plan.Written.Select(step => step.Write!.Value)];
        var change = _revert.EventsOf(outcome);
        return new ChangeBlame(_before.Verdict, change).Explains(verdict)
            && await DespiteOutagesAsync(() => _revert.IsOnlyChangeAsync(change))
                ? change.ConvertAll(Revert.Inverse)
                : null;
    }

    /// <returns>Null if there is nothing to undo.</returns>
    private async Task<DeployDocument?> UndoAsync(DeployDocument document, List<WriteOperation>? inverse)
    {
        if (inverse is null) return null;
        if (_earlier is not null) context.Warn($"undoing the command {_earlier.Plan!.Command}");
        try
        {
            await _revert.RunAsync(inverse);
        }
        catch (KvException failure)
        {
            var isWhole = _revert.Keys.Count == 0 && failure.Outcome != Outcome.Unknown;
            if (isWhole && failure.Code == KvError.ConditionFailed) return null;
            return document with
            {
                Result = isWhole ? DeployResult.Unconfirmed : DeployResult.Unknown,
                UndoneKeys = _revert.Keys,
                Message = $"The change has failed, and so has its undo: {ServiceStatus.Text(failure)}. "
                    + (isWhole
                        ? "The change is still in place."
                        : "The change may still be in place, or a part of it."),
            };
        }

        if (!context.Settings.Json) _output.Print($"Records reverted: {HumanText.Count(_revert.Keys.Count)}.\n");
        _output.Flush();
        return await AwaitRecoveryAsync(document with { Result = DeployResult.Undone, UndoneKeys = _revert.Keys });
    }

    private async Task<DeployDocument> AwaitRecoveryAsync(DeployDocument document)
    {
        const string Undone = "The change has failed, and is undone.";
        try
        {
            await using var survey =
                new RolloutSurvey(client, _goal, waits: true, context.Interrupted) { Show = NewLog() };
            var after = await survey.AwaitAsync(wait, context);
            if (!after.Verdict.IsConfirmed) Show(after);
            var count = after.Verdict.Services.Count(row => row is { IsConfirmed: true, IsRunning: true });
            var state = !after.Verdict.IsConfirmed ? Leftovers(after.Verdict)
                : count == 1 ? "1 service runs the previous values."
                : $"{HumanText.Count(count)} services run the previous values.";
            return document with { AfterUndo = after, Message = $"{Undone} {state}" };
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            var message = $"{Undone} The wait for the services has ended, because {CauseOf(failure)}.";
            return document with { Message = message };
        }
    }
}
