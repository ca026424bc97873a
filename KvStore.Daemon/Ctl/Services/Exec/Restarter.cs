using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Runs a command, and restarts it when its variables have changed. An outage, a refused record or an emptied prefix
/// leaves the command running. The end of a watch stops it, because it would miss all later changes.
/// </summary>
/// <param name="wakeup">Is set when the turn or a check has news.</param>
internal sealed class Restarter(
    ChildCommand command, ValueSupply supply, WatcherGroup watches, Wakeup wakeup, ServiceReporter reporter,
    CtlContext context)
{
    /// <summary>How often the status gets the copy's new age.</summary>
    private static readonly TimeSpan s_refreshPause = TimeSpan.FromMinutes(1);

    /// <summary>See <see cref="AsksAgain"/>.</summary>
    private static readonly TimeSpan s_askingPause = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often a trial looks whether the command waits for a lock, and reports the time that is left.
    /// </summary>
    private static readonly TimeSpan s_trialPause = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// A service manager may signal the command together with kvctl, whose handler can run this much later.
    /// </summary>
    private static readonly TimeSpan s_signalDelay = TimeSpan.FromMilliseconds(200);

    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";
    private readonly ValueChoice _choice = supply.Choice;
    private readonly LockProbe _locks = new();
    private readonly WatchedReadings _readings = new(supply.Environment);
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>Why some or all variables are the old ones, or null.</summary>
    private string? _problem;

    /// <summary>The health check that runs, or whose result the choice has not got yet.</summary>
    private Task<string?>? _check;

    private TimeSpan _updatedAt;

    /// <summary>The pid of the command's present run.</summary>
    private int _pid;

    /// <summary>Null without --rolling.</summary>
    public TurnKeeper? Turn { get; init; }

    /// <summary>Null without --check.</summary>
    public HealthCheck? Check { get; init; }

    /// <summary>No watch tells of the end of a restore, or that a failed read would succeed now.</summary>
    private bool AsksAgain => _choice.IsStarting || _readings.IsBehind;

    /// <summary>Returns when the command ends by itself, or after a signal to kvctl.</summary>
    /// <param name="stopTimeout">The time from SIGTERM to SIGKILL.</param>
    /// <exception cref="KvException">A watch has ended, and so has the command.</exception>
    public async Task<ChildExit> RunAsync(TimeSpan stopTimeout)
    {
        while (true)
        {
            var (exit, isChanged) = await RunOnceAsync(stopTimeout);
            if (exit.IsExpired)
                Say($"{_name} was killed, because it did not end within {SpokenDuration.Of(stopTimeout)} of SIGTERM");
            watches.ThrowIfFailed();
            if (!isChanged && !await ContinuesAfterAsync(exit)) return exit;
            context.Interrupted.ThrowIfCancellationRequested();

            // The records may have changed again while the command stopped.
            watches.Refresh();
            await UpdateAsync(context.Interrupted);
            var pausing = $"with the saved values, {_name} {exit}, too; the new ones get their second attempt";
            if (_choice.IsPausing) Say(pausing);
            await FollowAsync(_ => _choice.IsPausing, pausing, context.Interrupted);
            context.Interrupted.ThrowIfCancellationRequested();
            watches.ThrowIfFailed();
        }
    }

    /// <summary>
    /// The command has ended by itself, after a signal, or for its checks. Reports a failure that ends kvctl.
    /// </summary>
    private async Task<bool> ContinuesAfterAsync(ChildExit exit)
    {
        if (!exit.IsFailure && !_choice.MustStop && _choice.IsFailure(exit))
            await Task.Delay(s_signalDelay, context.Interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (context.Interrupted.IsCancellationRequested) return false;
        if (_choice.OnExit(exit, _clock.Elapsed)) return true;
        if (!_choice.IsFailure(exit))
        {
            if (exit.FollowsSignal) return false;
            supply.Fallback?.ForgetCommand();
            await reporter.EndAsync(ServiceState.Stopped, exit.Brief);
            return false;
        }

        if (!exit.IsFailure) Say($"{_name} {exit} in its trial, which counts as a failure");
        Report();
        await reporter.EndAsync(ServiceState.Exited, _choice.Describe(exit));
        return false;
    }

    private async Task<(ChildExit Exit, bool IsChanged)> RunOnceAsync(TimeSpan stopTimeout)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed, context.Interrupted);
        var started = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        var values = _choice.Start(isTurnTaken: _choice.MayDefer && Turn is not null && await Turn.IsTakenAsync());
        supply.Publish(_clock.Elapsed);
        Report();
        var options = new ChildOptions
        {
            Variables = values.Variables,
            Stop = stop.Token,
            StopTimeout = stopTimeout,
            OnStarted = started.SetResult,
            OnEnded = () =>
            {
                // A service manager may kill kvctl while that waits for the descendants.
                if (context.Interrupted.IsCancellationRequested) _ = reporter.EndAsync(ServiceState.Stopped);
                ended.Cancel();
            },
        };
        var changing = AwaitChangeAsync(values, started.Task, stop, ended.Token);

        // The guard would look for the program in the PATH of the records.
        var running = ChildProcess.RunAsync(command.WithPath(), options, context);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended.CancelAsync();
        var isChanged = await changing;
        if (_check is not null) await _check;
        _check = null;
        return (await running, isChanged);
    }

    /// <summary>
    /// Cancels <paramref name="stop"/> when the command should have other variables, or fails its checks.
    /// </summary>
    /// <returns>Whether it was stopped for other variables.</returns>
    private async Task<bool> AwaitChangeAsync(
        ValueSet current, Task<int> started, CancellationTokenSource stop, CancellationToken ended)
    {
        await ((Task)started).WaitAsync(ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _pid = started.IsCompleted ? started.Result : 0;
        _choice.OnRunning(_clock.Elapsed);
        var running = $"running {_name}; variables: {HumanText.Count(current.Variables.Count)}";
        var stops = await FollowAsync(mayRestart => !mayRestart && !_choice.MustStop, running, ended);
        var isChanged = stops && !_choice.MustStop;
        _choice.OnStopping();
        _ = Turn?.Step(_choice.TurnNeed);
        Report();
        if (stops && !isChanged)
        {
            Say($"stopping {_name}, because its check has failed three times");
            await stop.CancelAsync();
        }
        else if (isChanged)
        {
            Say($"restarting {_name}; changed: {_choice.Wanted!.NamesChangedSince(current)}");
            await stop.CancelAsync();
        }
        else if (watches.Failure is not null)
        {
            // The command may take long to stop, and kvctl may be killed meanwhile.
            supply.Fallback?.DeleteIfRefused();
            Say($"stopping {_name}, because the watch of its keys has ended");
        }

        return isChanged;
    }

    /// <summary>Passes records and time to the choice while a condition holds.</summary>
    /// <param name="holds">Gets whether the command should restart now for other variables.</param>
    /// <returns>False if it is cancelled first, or a watch ends.</returns>
    private async Task<bool> FollowAsync(Func<bool, bool> holds, string progress, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested && !watches.HasEnded)
        {
            using var due = CancellationTokenSource.CreateLinkedTokenSource(cancellation, wakeup.Next());

            // Read the latest records first. The change may already be undone.
            if (Turn?.IsGranted == true)
            {
                watches.Refresh();
                await UpdateAsync(cancellation);
            }

            Advance(cancellation);
            if (cancellation.IsCancellationRequested) break;
            var mayRestart = Turn?.Step(_choice.TurnNeed) ?? _choice.WantsRestart;
            Report();
            if (!holds(mayRestart)) return true;
            watches.ShowProgress(_problem ?? (_choice.WantsRestart ? $"{progress}; {TurnWait.Waiting}" : progress));
            due.CancelAfter(MsUntilDue());
            var isUpdated = await watches.AwaitUpdateAsync(due.Token);
            if (isUpdated || (AsksAgain && _clock.Elapsed - _updatedAt >= s_askingPause))
                await UpdateAsync(cancellation);
        }

        return false;
    }

    /// <param name="ended">Ends a check, so that its result counts for no later run.</param>
    private void Advance(CancellationToken ended)
    {
        if (_check is { IsCompleted: true } && !ended.IsCancellationRequested)
        {
            _choice.OnCheck(_check.Result, _clock.Elapsed);
            _check = null;
        }

        if (_choice.IsInTrial) _choice.OnLock(_locks.Of(_pid), _clock.Elapsed);
        supply.Publish(_clock.Elapsed);
        if (_choice.TakeCheck(_clock.Elapsed) is not { } values) return;
        _check = Check!.RunAsync(values.Variables, ended);
        _ = _check.ContinueWith(_ => wakeup.Set(), TaskScheduler.Default);
    }

    private int MsUntilDue()
    {
        var longest = _choice.IsInTrial ? s_trialPause : AsksAgain ? s_askingPause : s_refreshPause;
        TimeSpan?[] times = [longest, _choice.Due - _clock.Elapsed, supply.Fallback?.UntilRetry, Turn?.UntilDue];
        return (int)Math.Max(0, Math.Ceiling(times.Min().GetValueOrDefault().TotalMilliseconds));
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
            if (_choice.IsStarting && !reading.IsStale)
            {
                var isWhole = await FirstRead.ConfirmsEmptyAsync(
                    supply.Selected(reading.Records), supply.Environment, context.Until(cancellation));
                reading = reading with { MayBeRestoring = !isWhole };
            }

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
        var standing = _choice.Standing(_clock.Elapsed) with { IsUnsaved = supply.Fallback?.Problem is not null };
        reporter.Report(Turn?.Amend(standing) ?? standing);
    }

    private void Say(string progress)
    {
        watches.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
