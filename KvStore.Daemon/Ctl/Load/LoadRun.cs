using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Load;

/// <summary>
/// So many loops, each with one request at a time: it sends the next one when the last one is answered, or later if the plan has a rate. Keys and the
/// one value exist before the first request, so that the machine's time goes into the store and not into its measurement.
/// </summary>
/// <param name="clients">Each has one connection to each node.</param>
/// <param name="plan">What to do.</param>
/// <param name="interrupted">Ends it early.</param>
internal sealed class LoadRun(IReadOnlyList<KvClient> clients, LoadPlan plan, CancellationToken interrupted)
{
    private const int FillAtOnce = 64;

    /// <summary>A loop whose request failed waits so long: a refusal takes no time, and a spinning client would measure itself.</summary>
    private static readonly TimeSpan s_pauseAfterError = TimeSpan.FromMilliseconds(10);

    private readonly KeySpace _keys = new(plan.Keys, plan.ValueSize);
    private readonly KeyChooser _chooser = new(plan.Keys, plan.Zipf);
    private readonly LatencyHistogram _latencies = new();
    private readonly ConcurrentDictionary<string, long> _errors = new(StringComparer.Ordinal);
    private long _begun;
    private long _done;
    private long _start;
    private long _end;

    /// <summary>Operations answered so far, those of filling included.</summary>
    public long Done => Volatile.Read(ref _done);

    /// <summary>Stores every key once, by fast writes.</summary>
    /// <exception cref="KvException">A write was refused.</exception>
    public async Task FillAsync()
    {
        var next = -1;
        await Task.WhenAll(Enumerable.Range(0, Math.Min(FillAtOnce, plan.Keys)).Select(loop => LoopAsync(ClientOf(loop))));

        async Task LoopAsync(KvClient client)
        {
            for (var key = Interlocked.Increment(ref next); key < plan.Keys; key = Interlocked.Increment(ref next))
            {
                await client.PutAsync(_keys[key], _keys.Value, WriteOptions.Fast, interrupted);
                Interlocked.Increment(ref _done);
            }
        }
    }

    /// <summary>Runs the load to its end, or until interrupted.</summary>
    public async Task<BenchResult> MeasureAsync()
    {
        _done = 0;
        var cpu = Environment.CpuUsage.TotalTime;
        _start = Stopwatch.GetTimestamp();
        _end = plan.Duration == TimeSpan.MaxValue ? long.MaxValue : _start + (long)(plan.Duration.TotalSeconds * Stopwatch.Frequency);
        await Task.WhenAll(Enumerable.Range(0, plan.Loops).Select(loop => LoopAsync(ClientOf(loop), (ulong)loop)));
        var elapsed = Stopwatch.GetElapsedTime(_start);
        if (LeftOut() is > 0 and var leftOut) _errors["not_begun"] = leftOut;
        var share = (Environment.CpuUsage.TotalTime - cpu) / (elapsed * Environment.ProcessorCount);
        return new BenchResult(plan, _latencies.Count, elapsed, _latencies, _errors, share);
    }

    private KvClient ClientOf(int loop) => clients[loop % clients.Count];

    private async Task LoopAsync(KvClient client, ulong seed)
    {
        var random = new LoadRandom(seed);
        var free = Stopwatch.GetTimestamp();
        while (await NextAsync(free) is { } start)
        {
            try
            {
                var key = _keys[_chooser.Next(ref random)];
                if (plan.Mix.NextIsGet(ref random)) Judge(await client.GetAsync(key, plan.Read));
                else await client.PutAsync(key, _keys.Value, plan.Write);
                var now = Stopwatch.GetTimestamp();
                _latencies.Record(Nanoseconds(now - start));
                Interlocked.Increment(ref _done);
                free = now;
            }
            catch (KvException e)
            {
                _errors.AddOrUpdate(e.Code.Name(), 1, (_, count) => count + 1);
                await Task.Delay(s_pauseAfterError, CancellationToken.None);
                free = Stopwatch.GetTimestamp();
            }
        }
    }

    /// <summary>
    /// When the next operation began, for its latency; null if there is none. With a rate, this is when it was due: a store that stops for a while must
    /// not look better because it gets less to do. If the loop has to wait for that moment, and its timer is late, the store is not to blame.
    /// </summary>
    private async ValueTask<long?> NextAsync(long free)
    {
        if (free >= _end || interrupted.IsCancellationRequested) return null;
        var number = Interlocked.Increment(ref _begun);
        if (number > plan.Ops) return null;
        if (plan.Rate is not { } rate) return free;
        var due = DueAt(number, rate);
        if (due >= _end) return null;
        if (due <= free) return due;
        await Task.Delay(Stopwatch.GetElapsedTime(free, due), interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return interrupted.IsCancellationRequested ? null : Stopwatch.GetTimestamp();
    }

    /// <summary>How many operations were due before the end, and found no loop that was free. The latencies say nothing of them.</summary>
    private long LeftOut()
    {
        if (plan.Rate is not { } rate || _end == long.MaxValue || interrupted.IsCancellationRequested) return 0;
        var due = (long)((double)(_end - _start) / Stopwatch.Frequency * rate);
        if (DueAt(due + 1, rate) < _end) due++;
        return due - _latencies.Count - _errors.Values.Sum();
    }

    /// <param name="number">From 1.</param>
    /// <param name="rate">Operations per second.</param>
    private long DueAt(long number, long rate) => _start + (long)((double)(number - 1) / rate * Stopwatch.Frequency);

    private static void Judge(in ReadResult result)
    {
        if (result.Error != KvError.None) throw new KvException(result.Error, result.ErrorMessage);
    }

    private static long Nanoseconds(long ticks) => (long)(ticks * (1e9 / Stopwatch.Frequency));
}
