using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Carries out what a <see cref="ValueChoice"/> and a <see cref="Turn"/> decide: it starts, checks and stops the
/// command, and tells them what has happened. The end of a watch stops the command, which would miss all later changes.
/// </summary>
/// <param name="wakeup">Is set when the turn or an errand has news.</param>
internal sealed class Restarter(
    ChildCommand command, ValueSupply supply, WatcherGroup watches, Wakeup wakeup, ReportedRun run, CtlContext context)
{
    /// <summary>How often the status gets the copy's new age.</summary>
    private static readonly TimeSpan s_refreshPause = TimeSpan.FromMinutes(1);

    /// <summary>No watch tells that a failed read would succeed now.</summary>
    private static readonly TimeSpan s_askingPause = TimeSpan.FromSeconds(5);

    /// <summary>How often a trial looks whether the command waits for a lock, and reports its progress.</summary>
    private static readonly TimeSpan s_trialPause = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// A service manager may signal the command together with kvctl, whose handler can run this much later.
    /// </summary>
    private static readonly TimeSpan s_signalDelay = TimeSpan.FromMilliseconds(200);

    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";
    private readonly ValueChoice _choice = supply.Choice;
    private readonly WatchedReadings _readings = new(supply.Environment);
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>The checks and questions of this run. Each returns the call that gives the choice its result.</summary>
    private readonly List<Task<Action>> _errands = [];

    /// <summary>Why some or all variables are the old ones, or null.</summary>
    private string? _problem;

    private TimeSpan _updatedAt;

    /// <summary>Null with --no-rolling.</summary>
    public required TurnKeeper? Turn { get; init; }

    /// <summary>Null without --check.</summary>
    public required HealthCheck? Check { get; init; }

    public required ProgramSocket Socket { get; init; }

    /// <summary>The time from SIGTERM to SIGKILL.</summary>
    public required TimeSpan StopTimeout { get; init; }

    /// <summary>Returns when the command ends by itself, or after a signal to kvctl.</summary>
    /// <exception cref="KvException">A watch has ended, and so has the command.</exception>
    public async Task<ChildExit> RunAsync()
    {
        while (true)
        {
            var exit = await RunOnceAsync();
            watches.ThrowIfFailed();
            if (!exit.IsFailure && _choice.IsFailure(exit))
                await Task.Delay(s_signalDelay, context.Interrupted)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (context.Interrupted.IsCancellationRequested) return exit;
            if (_choice.OnExit(exit, _clock.Elapsed) is { } ending) return await EndAsync(exit, ending);

            // The records may have changed again while the command stopped.
            await RefreshAsync(context.Interrupted);
            var pausing = $"with the saved values, {_name} {exit}, too; the new ones get their second attempt";
            if (_choice.IsPausing) Say(pausing);
            await FollowAsync(_ => !_choice.IsPausing, pausing, context.Interrupted);
            context.Interrupted.ThrowIfCancellationRequested();
            watches.ThrowIfFailed();
        }
    }

    private async Task<ChildExit> EndAsync(ChildExit exit, Ending ending)
    {
        if (ending.State is not { } state) return exit;
        if (ending.EndsTurn && Turn is not null) await Turn.ReleaseAsync();
        if (state == ServiceState.Stopped) supply.Fallback?.ForgetCommand();
        else if (!exit.IsFailure) Say($"{_name} {exit} in its trial, which counts as a failure");
        Report();
        await run.Reporter.EndAsync(state, ending.Reason);
        return exit;
    }

    private async Task<ChildExit> RunOnceAsync()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed, context.Interrupted);
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var values = _choice.Start(isTurnTaken: _choice.MayDefer && Turn is not null && await Turn.IsTakenAsync());
        supply.Publish(_clock.Elapsed);
        Report();
        var options = new ChildOptions
        {
            Variables = [.. values.Variables.ExceptBy(Socket.Variables.Select(own => own.Name), one => one.Name),
                .. Socket.Variables],
            Stop = stop.Token,
            StopTimeout = StopTimeout,
            OnStarted = started.SetResult,
            OnEnded = () =>
            {
                // A service manager may kill kvctl while that waits for the descendants.
                if (context.Interrupted.IsCancellationRequested) _ = run.Reporter.EndAsync(ServiceState.Stopped);
                ended.Cancel();
            },
        };
        var supervising = SuperviseAsync(values, started.Task, stop, ended.Token);

        // The guard would look for the program in the PATH of the records.
        var running = ChildProcess.RunAsync(command.WithPath(), options, context);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended.CancelAsync();
        await supervising;
        await Task.WhenAll(_errands);
        _errands.Clear();
        var exit = await running;
        if (exit.IsExpired)
            Say($"{_name} was killed, because it did not end within {SpokenDuration.Of(StopTimeout)} of SIGTERM");
        return exit;
    }

    /// <summary>Follows one run of the command, and cancels <paramref name="stop"/> if the choice says so.</summary>
    private async Task SuperviseAsync(
        ValueSet values, Task started, CancellationTokenSource stop, CancellationToken ended)
    {
        await started.WaitAsync(ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _choice.OnRunning(_clock.Elapsed);
        string? reason = null;
        var running = $"running {_name}; variables: {HumanText.Count(values.Variables.Count)}";
        await FollowAsync(mayRestart => (reason = _choice.DecideStop(mayRestart, _name)) is not null, running, ended);
        _choice.OnStopping();
        _ = Turn?.Step(_choice.TurnNeed);
        Report();
        if (watches.Failure is not null)
        {
            // The command may take long to stop, and kvctl may be killed meanwhile.
            supply.Fallback?.DeleteIfRefused();
            reason = $"stopping {_name}, because the watch of its keys has ended";
        }

        if (reason is null) return;
        Say(reason);
        await stop.CancelAsync();
    }

    /// <summary>Passes records and time to the choice, until it is done or cancelled, or a watch ends.</summary>
    /// <param name="isDone">Gets whether the command may restart now for other variables.</param>
    private async Task FollowAsync(Func<bool, bool> isDone, string progress, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested && !watches.HasEnded)
        {
            using var due = CancellationTokenSource.CreateLinkedTokenSource(cancellation, wakeup.Next());
            if (Turn?.TakeRead() == true) await RefreshAsync(cancellation);
            if (cancellation.IsCancellationRequested) return;
            Advance(cancellation);
            if (isDone(Turn?.Step(_choice.TurnNeed) ?? true)) return;
            Report();
            watches.ShowProgress(_problem ?? (_choice.WantsRestart ? $"{progress}; {TurnWait.Waiting}" : progress));
            due.CancelAfter(MsUntilDue());
            var isUpdated = await watches.AwaitUpdateAsync(due.Token);
            if (isUpdated || (_readings.IsBehind && _clock.Elapsed - _updatedAt >= s_askingPause))
                await UpdateAsync(cancellation);
        }
    }

    /// <param name="ended">Ends the errands with their run.</param>
    private void Advance(CancellationToken ended)
    {
        foreach (var errand in _errands.FindAll(errand => errand.IsCompleted))
        {
            _errands.Remove(errand);
            if (!ended.IsCancellationRequested) errand.Result();
        }

        _choice.OnLock(Socket.Lock, _clock.Elapsed);
        supply.Publish(_clock.Elapsed);
        if (_choice.TakeCheck(_clock.Elapsed) is { } values)
        {
            var checking = Check!.RunAsync(values.Variables, ended);
            Begin(checking, failure => _choice.OnCheck(failure ?? Socket.Refusal, _clock.Elapsed));
        }

        if (_choice.TakeQuestion()) Begin(run.AskOthersAsync(ended), _choice.OnOthers);
    }

    private void Begin<T>(Task<T> errand, Action<T> take)
    {
        _errands.Add(errand.ContinueWith<Action>(done => () => take(done.Result), TaskScheduler.Default));
        _ = _errands[^1].ContinueWith(_ => wakeup.Set(), TaskScheduler.Default);
    }

    private int MsUntilDue()
    {
        var longest = _choice.IsInTrial ? s_trialPause : _readings.IsBehind ? s_askingPause : s_refreshPause;
        TimeSpan?[] times = [longest, _choice.Due - _clock.Elapsed, supply.Fallback?.UntilRetry, Turn?.UntilDue];
        return (int)Math.Max(0, Math.Ceiling(times.Min().GetValueOrDefault().TotalMilliseconds));
    }

    /// <summary>Offers the latest records, even if they have not settled.</summary>
    private Task RefreshAsync(CancellationToken cancellation)
    {
        watches.Refresh();
        return UpdateAsync(cancellation);
    }

    /// <summary>Offers the records of the watches, if all have some.</summary>
    private async Task UpdateAsync(CancellationToken cancellation)
    {
        if (watches.Copies is not [_, ..] copies || cancellation.IsCancellationRequested) return;
        var before = _problem;
        _updatedAt = _clock.Elapsed;
        try
        {
            if (await _readings.OfAsync(copies, context.Until(cancellation)) is not { } reading) return;
            _problem = await supply.OfferAsync(reading, cancellation) is { } emptied
                ? $"{_name} keeps its old variables from '{emptied}', where no key is left, until keys return"
                : null;
        }
        catch (KvException refusal)
        {
            _problem = $"{_name} keeps its old variables: {ServiceStatus.Text(refusal)}";
        }
        catch (OperationCanceledException)
        {
            // The command has ended. The records are offered again before its next start.
        }

        if (_problem is not null && _problem != before) Say(_problem);
    }

    private void Report()
    {
        var standing = _choice.Standing() with { IsUnsaved = supply.Fallback?.Problem is not null };
        if (supply.Fallback is null) standing = standing.With(ServiceMarks.LacksFallback);
        run.Reporter.Report(Turn?.Amend(standing) ?? standing.With(ServiceMarks.LacksTurns));
    }

    private void Say(string progress)
    {
        watches.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
