using System.Diagnostics;
using System.Threading.Channels;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Children;
using KvStore.Daemon.Ctl.Commands.Services;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using Records = System.Collections.Generic.IReadOnlyDictionary<System.ReadOnlyMemory<byte>, KvStore.Protocol.Messages.ScanRecord>;

namespace KvStore.Daemon.Ctl.Commands.Watching;

/// <summary>
/// Runs a command with all watched records on its standard input, until it has succeeded with the latest ones. The watch continues during a run, and the
/// changes of that time lead to one more run.
/// </summary>
/// <param name="settle">How long the records must stay unchanged before a run.</param>
internal sealed class ChangeRunner(ChildCommand command, TimeSpan settle, ServiceStatus status, CtlContext context)
{
    /// <summary>Records that never stop changing delay a run by at most this many times the settle time.</summary>
    public const int SettlesAtMost = 10;

    private static readonly TimeSpan s_shortestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(30);

    /// <summary>Holds a signal while keys or values have changed. It is completed with the failure that ends the watch.</summary>
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(1);

    private readonly Lock _gate = new();

    private volatile WatchUpdate? _latest;

    /// <summary>The state of the command, which the status shows unless the watch is stale.</summary>
    private string _progress = "";

    /// <summary>Ends only by an exception. A run that has begun is completed first.</summary>
    public async Task RunAsync(byte[] prefix, WatchOptions options)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        var following = FollowAsync(prefix, options, stop.Token);
        try
        {
            await RepeatAsync();
        }
        finally
        {
            await stop.CancelAsync();
            await following;
        }
    }

    private async Task RepeatAsync()
    {
        Records? applied = null;
        var pause = s_shortestPause;
        await ChangesWithinAsync(Timeout.InfiniteTimeSpan);
        while (true)
        {
            var records = _latest!.Records;

            // A failed run may have done half of its work, so it is repeated even if the records return to those of the last good run.
            if (applied is null || !AreEqual(applied, records)) applied = await TryRunAsync(records, pause) ? records : null;
            if (await ChangesWithinAsync(applied is null ? pause : Timeout.InfiniteTimeSpan)) await SettleAsync();
            pause = applied is null ? Shorter(2 * pause, s_longestPause) : s_shortestPause;
        }
    }

    /// <param name="pause">The time until a failed run is repeated.</param>
    private async Task<bool> TryRunAsync(Records records, TimeSpan pause)
    {
        var name = $"'{RawArguments.Printable(command.Name)}'";
        ShowProgress($"running {name}");
        var exit = await ChildProcess.RunAsync(command, new ChildOptions { WriteInput = input => Write(records, input) }, context);
        context.Interrupted.ThrowIfCancellationRequested();
        var progress = exit.IsSuccess
            ? $"{name} is up to date; records: {HumanText.Count(records.Count)}"
            : $"{name} {exit}; it runs again in {SpokenDuration.Of(pause)}, or after a change";
        ShowProgress(progress);
        if (!exit.IsSuccess) context.Say($"kvctl: {progress}");
        return exit.IsSuccess;
    }

    /// <param name="progress">Null if only the state of the watch has changed.</param>
    private void ShowProgress(string? progress)
    {
        lock (_gate)
        {
            _progress = progress ?? _progress;
            status.Show(_latest is { StaleReason: { } reason } ? $"the watch is stale: {reason}" : _progress);
        }
    }

    private async Task SettleAsync()
    {
        var start = Stopwatch.GetTimestamp();
        while ((SettlesAtMost * settle) - Stopwatch.GetElapsedTime(start) is { Ticks: > 0 } left)
            if (!await ChangesWithinAsync(Shorter(settle, left))) return;
    }

    /// <summary>Waits for a change, and takes its signal. Returns false if the time is up first.</summary>
    /// <exception cref="KvException">The watch has ended.</exception>
    private async Task<bool> ChangesWithinAsync(TimeSpan time)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        limit.CancelAfter(time);
        try
        {
            return await _changes.Reader.WaitToReadAsync(limit.Token) && _changes.Reader.TryRead(out _);
        }
        catch (OperationCanceledException) when (!context.Interrupted.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Keeps <see cref="_latest"/> current. It waits for the cluster without a limit, because a service may start first.</summary>
    private async Task FollowAsync(byte[] prefix, WatchOptions options, CancellationToken stop)
    {
        try
        {
            while (true)
            {
                try
                {
                    await using var client = await context.Until(stop).ConnectToAllAsync();
                    await foreach (var update in client.WatchAsync(prefix, options, stop)) Take(update);
                }
                catch (KvException failure) when (_latest is null && ServiceStatus.IsOutage(failure))
                {
                    status.Say($"waiting for the cluster: {failure.Message}");
                    await Task.Delay(s_shortestPause, stop);
                }
            }
        }
        catch (Exception failure)
        {
            _changes.Writer.Complete(failure);
        }
    }

    private void Take(WatchUpdate update)
    {
        var before = _latest;
        _latest = update;
        if (update.IsStale != (before?.IsStale ?? false))
        {
            context.Say(update.IsStale ? $"kvctl: the watch is stale: {update.StaleReason}" : "kvctl: the watch is current again");
            ShowProgress(null);
        }

        if (before is null || update.Events.Any(change => !HaveEqualValues(change.Previous, change.Record))) _changes.Writer.TryWrite(true);
    }

    private static bool AreEqual(Records a, Records b) => a.Count == b.Count
        && a.Values.Zip(b.Values).All(pair => pair.First.Key.Span.SequenceEqual(pair.Second.Key.Span) && HaveEqualValues(pair.First, pair.Second));

    /// <summary>A new revision, expiry or lease alone is no reason for a run.</summary>
    private static bool HaveEqualValues(ScanRecord? a, ScanRecord? b) => a is { } first && b is { } second && first.Value.Span.SequenceEqual(second.Value.Span);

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
