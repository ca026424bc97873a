using System.Diagnostics;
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
/// <param name="equalsSource">Compares the keys with the source again.</param>
internal sealed class Deploy(
    KvClient client, RolloutGoal goal, TimeSpan wait, Func<Task<bool>> equalsSource, CtlContext context)
{
    private readonly CtlContext _output = context.ToTheEnd();
    private readonly Stopwatch _clock = new();

    /// <summary>Set by <see cref="PrepareAsync"/>.</summary>
    private (Revert Revert, RolloutVerdict Before)? _undo;

    /// <summary>Notes the services, and for an undo the old records. Call it before the writes.</summary>
    public async Task PrepareAsync(KeyPlan plan, bool undoes)
    {
        var revert = undoes ? new Revert(client, goal.Prefix, context) : null;
        if (revert is not null) await revert.PrepareAsync(plan);
        await using var survey = new RolloutSurvey(client, goal, waits: false, context.Interrupted);
        var before = (await survey.AskAsync()).Verdict;
        if (revert is not null) _undo = (revert, before);
        var running = before.Services.Count(row => row.State < ServiceState.Stopped);
        if (running > 0 && running < goal.MinServices)
            context.Warn(
                $"--min asks for {goal.MinServices} services, but only {running} can serve during this change");
    }

    /// <returns>The exit status.</returns>
    public async Task<int> FinishAsync(PlanOutcome outcome)
    {
        _output.Flush();
        _clock.Start();
        var document = new DeployDocument(outcome.Result, DeployResult.Unknown, "", Services: null);
        try
        {
            document = document with { Services = await AwaitServicesAsync() };
            Show(document.Services, advises: BlamedChange(document, outcome) is null);
            document = await UndoAsync(document, outcome) ?? await ConcludeAsync(document);
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            var written = outcome.Applied.Count > 0
                ? "The change was written, and is not undone."
                : "Nothing was written.";
            document = document with { Message = $"The wait has ended early, because {CauseOf(failure)}. {written}" };
        }

        var undo = document.Result == DeployResult.Undone ? "" : outcome.UndoText;
        _output.Print(document.Json(), $"{undo}{document.Message}\n");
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

    private async Task<bool> DespiteOutagesAsync(Func<Task<bool>> read)
    {
        using var status = new ServiceStatus(context);
        return await status.RetryOutagesAsync(read, _clock.Elapsed < wait ? wait - _clock.Elapsed : TimeSpan.Zero);
    }

    private async Task<ServicesDocument> AwaitServicesAsync()
    {
        await using var survey = new RolloutSurvey(client, goal, waits: true, context.Interrupted);
        return await survey.AwaitAsync(wait, context);
    }

    private void Show(ServicesDocument services, bool advises = true)
    {
        if (!context.Settings.Json) _output.Print(services.Text(advises));
        _output.Flush();
    }

    private async Task<DeployDocument> ConcludeAsync(DeployDocument document)
    {
        var verdict = document.Services!.Verdict;
        var (result, message) = (await DespiteOutagesAsync(equalsSource), verdict.IsConfirmed) switch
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

    private string WhyKept(RolloutVerdict verdict) => _undo is null ? ""
        : verdict.FinalFailures.Count == 0 ? " It is not undone, because no service has finally rejected it."
        : " It is not undone, because the failure may have another cause.";

    /// <returns>The deploy's writes, if they have made a service fail, and may be undone. Otherwise null.</returns>
    private List<WatchEvent>? BlamedChange(DeployDocument document, PlanOutcome outcome) =>
        _undo is var (revert, before) && revert.EventsOf(outcome) is var change
        && new ChangeBlame(before, change).Explains(document.Services!.Verdict) ? change : null;

    /// <returns>Null if there is nothing to undo.</returns>
    private async Task<DeployDocument?> UndoAsync(DeployDocument document, PlanOutcome outcome)
    {
        if (_undo is not var (revert, _) || BlamedChange(document, outcome) is not { } change) return null;
        if (!await DespiteOutagesAsync(() => revert.IsOnlyChangeAsync(change))) return null;
        try
        {
            await revert.RunAsync(change);
        }
        catch (KvException failure)
        {
            var isWhole = revert.Keys.Count == 0 && failure.Outcome != Outcome.Unknown;
            if (isWhole && failure.Code == KvError.ConditionFailed) return null;
            return document with
            {
                Result = isWhole ? DeployResult.Unconfirmed : DeployResult.Unknown,
                UndoneKeys = revert.Keys,
                Message = $"The change has failed, and so has its undo: {ServiceStatus.Text(failure)}. "
                    + (isWhole
                        ? "The change is still in place."
                        : "The change may still be in place, or a part of it."),
            };
        }

        if (!context.Settings.Json) _output.Print($"Records reverted: {HumanText.Count(revert.Keys.Count)}.\n");
        _output.Flush();
        return await AwaitRecoveryAsync(document with { Result = DeployResult.Undone, UndoneKeys = revert.Keys });
    }

    private async Task<DeployDocument> AwaitRecoveryAsync(DeployDocument document)
    {
        const string Undone = "The change has failed, and is undone.";
        try
        {
            var after = await AwaitServicesAsync();
            if (!after.Verdict.IsConfirmed) Show(after);
            var count = after.Verdict.Confirmed;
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
