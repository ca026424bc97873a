using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Daemon.Measurement;

namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>Sends one operation for a loop, and completes when the store has acknowledged it.</summary>
internal delegate ValueTask LoadStep(int loop, ref LoadRandom random);

/// <summary>
/// The load loop of `kvctl bench` and of KvStore.Bench. Each asynchronous loop has one operation in flight, and costs no thread. In a closed loop, the next
/// operation starts when the previous one has completed. With a rate, operations are due at fixed times, and their latency counts from then. Otherwise a store
/// that stalls would look better because it gets fewer requests (coordinated omission).
/// </summary>
/// <param name="schedule">When operations start.</param>
/// <param name="step">Sends one operation.</param>
/// <param name="errorOf">Returns the name under which a failure is counted, or null if the failure must end the run.</param>
internal sealed class LoadGenerator(LoadSchedule schedule, LoadStep step, Func<Exception, string?> errorOf)
{
    /// <summary>A refusal returns at once, so without a pause a failing loop would spin and measure the client.</summary>
    private static readonly TimeSpan s_pauseAfterError = TimeSpan.FromMilliseconds(10);

    private readonly ConcurrentDictionary<string, long> _errors = new(StringComparer.Ordinal);
    private long _started;
    private long _start;
    private long _end;
    private long _lastDue = long.MaxValue;
    private (long From, long To) _measured;

    /// <summary>The latencies of the measured operations that succeeded.</summary>
    public LatencyHistogram Latencies { get; } = new();

    /// <summary>The failed operations, by name.</summary>
    public IReadOnlyDictionary<string, long> Errors => _errors;

    /// <summary>Writes every key once. The first failure ends the fill.</summary>
    /// <param name="keys">The number of keys.</param>
    /// <param name="loops">The maximum number of writes in flight.</param>
    /// <param name="write">Takes the number of the loop and that of the key.</param>
    /// <param name="cancellation">Ends the fill.</param>
    public static Task FillAsync(int keys, int loops, Func<int, int, ValueTask> write, CancellationToken cancellation)
    {
        var next = -1;
        return Task.WhenAll(Enumerable.Range(0, loops).Select(loop => Task.Run(() => LoopAsync(loop), CancellationToken.None)));

        async Task LoopAsync(int loop)
        {
            for (var key = Interlocked.Increment(ref next); key < keys; key = Interlocked.Increment(ref next))
            {
                cancellation.ThrowIfCancellationRequested();
                await write(loop, key);
            }
        }
    }

    /// <summary>Runs the schedule once. After an interruption, it only waits for the operations in flight.</summary>
    public async Task RunAsync(CancellationToken interrupted)
    {
        _start = Stopwatch.GetTimestamp();
        var warm = _start + Ticks(schedule.WarmUp ?? TimeSpan.Zero);
        _end = schedule.Duration == TimeSpan.MaxValue ? long.MaxValue : warm + Ticks(schedule.Duration);
        _measured = (warm, schedule.WarmUp is null ? long.MaxValue : _end);
        await Task.WhenAll(Enumerable.Range(0, schedule.Loops).Select(loop => Task.Run(() => LoopAsync(loop, interrupted), CancellationToken.None)));
        if (!interrupted.IsCancellationRequested && NotStarted() is > 0 and var count) _errors["not_begun"] = count;
    }

    /// <summary>Ends a run with a rate. The operations that are already due are still sent, so that a backlog shows in the latencies.</summary>
    public void Finish() => Volatile.Write(ref _lastDue, Stopwatch.GetTimestamp());

    private async Task LoopAsync(int loop, CancellationToken interrupted)
    {
        var random = new LoadRandom((ulong)loop);
        var now = Stopwatch.GetTimestamp();
        while (await NextAsync(now, interrupted) is { } start)
        {
            try
            {
                await step(loop, ref random);
                now = Stopwatch.GetTimestamp();
                if (now >= _measured.From && now <= _measured.To) Latencies.Record((long)((now - start) * (1e9 / Stopwatch.Frequency)));
            }
            catch (Exception failure) when (errorOf(failure) is { } name)
            {
                _errors.AddOrUpdate(name, 1, (_, count) => count + 1);
                await Task.Delay(s_pauseAfterError, CancellationToken.None);
                now = Stopwatch.GetTimestamp();
            }
        }
    }

    /// <summary>
    /// Waits for the next operation, and returns the time from which its latency counts, or null at the end. If the loop had to sleep, that is the time at
    /// which it woke, because a late timer is not the fault of the store.
    /// </summary>
    private async ValueTask<long?> NextAsync(long now, CancellationToken interrupted)
    {
        if (now >= _end || interrupted.IsCancellationRequested) return null;
        var number = Interlocked.Increment(ref _started);
        if (number > schedule.Ops) return null;
        if (schedule.Rate is not { } rate) return now;
        var due = DueAt(number, rate);
        if (IsAfterEnd(due)) return null;
        if (due <= now) return due;
        await Task.Delay(Stopwatch.GetElapsedTime(now, due), interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return interrupted.IsCancellationRequested || IsAfterEnd(due) ? null : Stopwatch.GetTimestamp();
    }

    private bool IsAfterEnd(long due) => due >= _end || due > Volatile.Read(ref _lastDue);

    /// <summary>Counts the operations that were due before the end and found no free loop. The latencies do not include them.</summary>
    private long NotStarted()
    {
        if (schedule.Rate is not { } rate || _end == long.MaxValue) return 0;
        var due = (long)((double)(_end - _start) / Stopwatch.Frequency * rate);
        if (DueAt(due + 1, rate) < _end) due++;
        return due - Math.Min(due, Volatile.Read(ref _started));
    }

    /// <param name="number">Counts from 1.</param>
    /// <param name="rate">Operations per second.</param>
    private long DueAt(long number, double rate) => _start + (long)((number - 1) / rate * Stopwatch.Frequency);

    private static long Ticks(TimeSpan time) => (long)(time.TotalSeconds * Stopwatch.Frequency);
}
