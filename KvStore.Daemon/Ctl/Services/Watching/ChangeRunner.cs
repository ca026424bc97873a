using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>
/// Runs a command with all watched records on its standard input, whenever a <see cref="RunChoice"/> wants that. The
/// watch continues during a run, and the changes of that time lead to one more run.
/// </summary>
/// <param name="turn">Null without --rolling.</param>
/// <param name="wakeup">Is set when the turn has news.</param>
internal sealed class ChangeRunner(
    ChildCommand command, WatcherGroup watch, TurnKeeper? turn, Wakeup wakeup, ServiceReporter reporter,
    CtlContext context)
{
    private readonly string _name = $"'{RawArguments.Printable(command.Name)}'";
    private readonly RunChoice _choice = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>Ends only by an exception. If the watch ends during a run, the command is stopped first.</summary>
    public async Task RunAsync()
    {
        while (true)
        {
            await FollowAsync(mayRun => !mayRun && !_choice.MustRun, CancellationToken.None);
            ThrowIfEnded();
            Refresh();
            if (_choice.MustRun || _choice.WantsRun) await RunOnceAsync();
        }
    }

    private static void Write(IEnumerable<ScanRecord> records, Stream input)
    {
        foreach (var record in records)
        {
            using var document = RecordDocument.Json(record.Key.Span, record.Value.Span, record.ExpiresAtMs);
            input.Write(document.Finish().Span);
        }
    }

    private async Task RunOnceAsync()
    {
        var records = watch.Copies[0].Records;
        _choice.Start();
        watch.ShowProgress($"running {_name}");
        var options = new ChildOptions
        {
            WriteInput = input => Write(records.Values, input),
            Stop = watch.Failed,
            StopTimeout = ChildOptions.UsualStopTimeout,
            SparesDaemons = true,
        };
        using var ended = new CancellationTokenSource();
        var following = FollowRunAsync(ended.Token);
        var running = ChildProcess.RunAsync(command, options, context);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended.CancelAsync();
        await following;
        var exit = await running;
        ThrowIfEnded();
        _choice.OnExit(exit, _clock.Elapsed);
        if (exit.IsSuccess) watch.ShowProgress($"{_name} is up to date; records: {HumanText.Count(records.Count)}");
        else Say($"{_name} {exit}; it runs again in {SpokenDuration.Of(_choice.Pause)}, or after a change");
    }

    private async Task FollowRunAsync(CancellationToken ended)
    {
        await FollowAsync(_ => !_choice.IsStalled, ended);
        if (_choice.IsStalled)
            Say($"a run of {_name} {RunChoice.Stall}; if it hangs, end it, and limit its time with 'timeout'");
    }

    /// <summary>Passes records and time to the choice while a condition holds, and the watch runs.</summary>
    /// <param name="holds">Gets whether the command should run now for a change.</param>
    private async Task FollowAsync(Func<bool, bool> holds, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested && !watch.HasEnded)
        {
            using var due = CancellationTokenSource.CreateLinkedTokenSource(cancellation, wakeup.Next());
            if (turn?.TakeRead() == true) Refresh();
            _choice.Advance(_clock.Elapsed);
            var mayRun = turn?.Step(_choice.TurnNeed) ?? _choice.WantsRun;
            reporter.Report(turn?.Amend(_choice.Standing()) ?? _choice.Standing());
            if (!holds(mayRun)) return;
            if (((TimeSpan?[])[_choice.Due - _clock.Elapsed, turn?.UntilDue]).Min() is { } left)
                due.CancelAfter((int)Math.Max(0, Math.Ceiling(left.TotalMilliseconds)));
            if (await watch.AwaitUpdateAsync(due.Token)) Update();
        }
    }

    private void Refresh()
    {
        watch.Refresh();
        Update();
    }

    private void Update() => _choice.OnRecords(watch.Copies[0].Records.Values, watch.Copies[0].IsStale, _clock.Elapsed);

    private void ThrowIfEnded()
    {
        context.Interrupted.ThrowIfCancellationRequested();
        watch.ThrowIfFailed();
    }

    private void Say(string progress)
    {
        watch.ShowProgress(progress);
        context.Say($"kvctl: {progress}");
    }
}
