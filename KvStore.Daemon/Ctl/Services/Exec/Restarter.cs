using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Runs a command, and restarts it when its variables have changed. An outage, a refused record or an emptied prefix
/// leaves the command running. The end of a watch stops it, because it would miss all later changes.
/// </summary>
/// <param name="trial">How long the command must run before its values count as good.</param>
internal sealed class Restarter(
    ChildCommand command, ValueSupply supply, TimeSpan trial, FollowerGroup watches, CtlContext context)
{
    /// <summary>How often the status gets the copy's new age.</summary>
    private const double RefreshMs = 60_000;

    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";
    private readonly ValueChoice _choice = supply.Choice;

    /// <summary>Whether all watches have records.</summary>
    private bool _isFollowing;

    /// <summary>Returns when the command ends by itself, or after a signal to kvctl.</summary>
    /// <param name="stopTimeout">The time from SIGTERM to SIGKILL.</param>
    /// <returns>The exit status of kvctl.</returns>
    /// <exception cref="KvException">A watch has ended, and so has the command.</exception>
    public async Task<int> RunAsync(TimeSpan stopTimeout)
    {
        while (true)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(watches.Failed);
            using var ended = new CancellationTokenSource();
            var values = _choice.Start();
            var options = new ChildOptions { Variables = values.Variables, Stop = stop.Token, StopTimeout = stopTimeout };
            var changing = AwaitChangeAsync(values, stop, ended.Token);
            ChildExit exit;
            try
            {
                // The guard would look for the program in the PATH of the records.
                exit = await ChildProcess.RunAsync(command.WithPath(), options, context);
            }
            finally
            {
                await ended.CancelAsync();
            }

            var isChanged = await changing;
            if (exit.IsExpired)
                Say($"{_name} was killed, because it did not end within {SpokenDuration.Of(stopTimeout)} of SIGTERM");
            if (watches.Failure is { } failure)
            {
                supply.Fallback?.DeleteIfRefused(failure);
                watches.ThrowIfFailed();
            }

            if (!isChanged && (context.Interrupted.IsCancellationRequested || !_choice.OnExit(exit))) return exit.OwnCode;
            context.Interrupted.ThrowIfCancellationRequested();

            // The records may have changed again while the command stopped.
            if (_isFollowing) await UpdateAsync(context.Interrupted);
            context.Interrupted.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Cancels <paramref name="stop"/> when the records give other valid variables.</summary>
    /// <returns>False if the command ends first, or a watch does.</returns>
    private async Task<bool> AwaitChangeAsync(ValueSet current, CancellationTokenSource stop, CancellationToken ended)
    {
        var running = $"running {_name}; variables: {HumanText.Count(current.Variables.Count)}";
        watches.ShowProgress(running);
        var started = Stopwatch.GetTimestamp();
        while (await AwaitRecordsAsync(started, ended))
        {
            _isFollowing = true;
            var problem = await UpdateAsync(ended);
            if (ended.IsCancellationRequested) break;
            if (problem is not null) Say(problem);
            else watches.ShowProgress(running);
            if (current.HasVariablesOf(_choice.Wanted)) continue;
            Say($"restarting {_name}; changed: {_choice.Wanted!.NamesChangedSince(current)}");
            await stop.CancelAsync();
            return true;
        }

        // The command may take long to stop, and kvctl may be killed meanwhile.
        supply.Fallback?.DeleteIfRefused(watches.Failure);
        if (watches.Failed.IsCancellationRequested) Say($"stopping {_name}, because the watch of its keys has ended");
        return false;
    }

    /// <summary>Waits as <see cref="FollowerGroup.AwaitChangeAsync"/> does, and meanwhile ends the trial.</summary>
    private async Task<bool> AwaitRecordsAsync(long started, CancellationToken ended)
    {
        if (supply.Fallback is null) return await watches.AwaitChangeAsync(ended);
        while (!ended.IsCancellationRequested && watches.Failure is null)
        {
            var leftMs = Math.Ceiling((trial - Stopwatch.GetElapsedTime(started)).TotalMilliseconds);
            if (leftMs <= 0) _choice.OnTrialPassed();
            supply.Publish();
            using var due = CancellationTokenSource.CreateLinkedTokenSource(ended);
            due.CancelAfter(TimeSpan.FromMilliseconds(leftMs is > 0 and < RefreshMs ? leftMs : RefreshMs));
            if (await watches.AwaitChangeAsync(due.Token)) return true;
            if (!due.IsCancellationRequested) break;
        }

        return false;
    }

    /// <summary>Accepts the latest records, unless they are refused or their decryption is cancelled.</summary>
    /// <returns>Why some or all variables are the old ones, or null.</returns>
    private async Task<string?> UpdateAsync(CancellationToken cancellation)
    {
        try
        {
            var isStale = watches.Followers.Any(follower => follower.IsStale);
            var records = watches.Followers.Select(follower => follower.Records.Values);
            return await supply.OfferAsync(records, isStale, cancellation) is { } emptied
                ? $"{_name} keeps its old variables from '{emptied}', where no key is left, until keys return"
                : null;
        }
        catch (KvException refusal)
        {
            _choice.OnNoValues("a key is refused");
            return $"{_name} keeps its old variables: {ServiceStatus.Text(refusal)}";
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private void Say(string progress)
    {
        watches.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
