using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Services;
using Records = System.Collections.Generic.IReadOnlyDictionary<System.ReadOnlyMemory<byte>, KvStore.Protocol.Messages.ScanRecord>;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>
/// Runs a command with all watched records on its standard input, until it has succeeded with the latest ones. The watch continues during a run, and the
/// changes of that time lead to one more run.
/// </summary>
internal sealed class ChangeRunner(
    ChildCommand command, FollowerGroup watch, ServiceReporter reporter, CtlContext context)
{
    private const int FailuresToReject = 3;

    private static readonly TimeSpan s_shortestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(30);

    /// <summary>The failed runs in a row with the latest values, and how the last one has ended.</summary>
    private (int Count, string? Reason) _failures;

    private Records Latest => watch.Copies[0].Records;

    /// <summary>Ends only by an exception. If the watch ends during a run, the command is stopped first.</summary>
    public async Task RunAsync()
    {
        var pause = s_shortestPause;
        reporter.Report(ServiceState.Behind, [RecordDigest.Unknown], "it is starting");
        await watch.AwaitUpdateAsync(CancellationToken.None);
        ThrowIfEnded();
        while (true)
        {
            var records = Latest;

            // A failed run may have done half of its work, so it is repeated even if the records return to those of the last good run.
            var isApplied = await TryRunAsync(records, pause);
            await AwaitChangeAsync(records, isApplied ? Timeout.InfiniteTimeSpan : pause);
            pause = isApplied ? s_shortestPause : Shorter(2 * pause, s_longestPause);
        }
    }

    /// <summary>Waits until keys or values differ from these records, or the time is up.</summary>
    private async Task AwaitChangeAsync(Records records, TimeSpan time)
    {
        using var limit = new CancellationTokenSource(time);
        var state = _failures.Count switch
        {
            0 => ServiceState.Current,
            < FailuresToReject => ServiceState.Trial,
            _ => ServiceState.Rejected,
        };
        do Report(state);
        while (await watch.AwaitUpdateAsync(limit.Token) && HasValuesOf(records));
        ThrowIfEnded();
        if (limit.IsCancellationRequested) watch.Refresh();
        if (!HasValuesOf(records)) _failures = default;
    }

    private bool HasValuesOf(Records records) => RecordFollower.HaveEqualValues(records.Values, Latest.Values);

    private void Report(ServiceState state) =>
        reporter.Report(state, [RecordDigest.Of(Latest.Values)], _failures.Reason ?? "");

    private void ThrowIfEnded()
    {
        context.Interrupted.ThrowIfCancellationRequested();
        watch.ThrowIfFailed();
    }

    /// <param name="pause">The time until a failed run is repeated.</param>
    private async Task<bool> TryRunAsync(Records records, TimeSpan pause)
    {
        var name = $"'{RawArguments.Printable(command.Name)}'";
        watch.ShowProgress($"running {name}");
        Report(ServiceState.Trial);
        var options = new ChildOptions
        {
            WriteInput = input => Write(records, input),
            Stop = watch.Failed,
            StopTimeout = ChildOptions.UsualStopTimeout,
            SparesDaemons = true,
        };
        var exit = await ChildProcess.RunAsync(command, options, context);
        ThrowIfEnded();
        _failures = exit.IsSuccess ? default : (_failures.Count + 1, exit.Brief);
        var progress = exit.IsSuccess
            ? $"{name} is up to date; records: {HumanText.Count(records.Count)}"
            : $"{name} {exit}; it runs again in {SpokenDuration.Of(pause)}, or after a change";
        watch.ShowProgress(progress);
        if (!exit.IsSuccess) context.Say($"kvctl: {progress}");
        return exit.IsSuccess;
    }

    private static void Write(Records records, Stream input)
    {
        foreach (var record in records.Values)
        {
            using var document = RecordDocument.Json(record.Key.Span, record.Value.Span, record.ExpiresAtMs);
            input.Write(document.Finish().Span);
        }
    }

    private static TimeSpan Shorter(TimeSpan a, TimeSpan b) => a < b ? a : b;
}
