using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>
/// One run of `kvctl bench`: the gets and puts that a <see cref="LoadGenerator"/> sends. The keys and the one value exist before the first request, so that the
/// host's CPU goes to the store and not to the measurement.
/// </summary>
/// <param name="clients">Each has one connection to each node.</param>
/// <param name="plan">What to do.</param>
/// <param name="interrupted">Ends the run early.</param>
internal sealed class LoadRun(IReadOnlyList<KvClient> clients, LoadPlan plan, CancellationToken interrupted)
{
    private const int FillAtOnce = 64;
    private const int DeleteAtOnce = 256;

    private readonly KeySpace _keys = new(plan.Keys, plan.ValueSize);
    private readonly KeyChooser _chooser = new(plan.Keys, plan.Zipf);
    private readonly bool[] _isWritten = new bool[plan.Keys];
    private long _done;

    /// <summary>The operations of the current phase, fill or measurement, that have succeeded.</summary>
    public long Done => Volatile.Read(ref _done);

    /// <summary>Stores every key once, by fast writes.</summary>
    /// <exception cref="KvException">A write was refused.</exception>
    public Task FillAsync() => LoadGenerator.FillAsync(
        plan.Keys, FillAtOnce, (loop, key) => PutAsync(loop, key, WriteOptions.Fast, interrupted), interrupted);

    /// <summary>Runs the load to its end, or until interrupted.</summary>
    public async Task<BenchResult> MeasureAsync()
    {
        _done = 0;
        var schedule = new LoadSchedule(plan.Loops) { Rate = plan.Rate, Ops = plan.Ops, Duration = plan.Duration };
        var load = new LoadGenerator(schedule, SendAsync, failure => (failure as KvException)?.Code.Name());
        var (cpu, start) = (Environment.CpuUsage.TotalTime, Stopwatch.GetTimestamp());
        await load.RunAsync(interrupted);
        var elapsed = Stopwatch.GetElapsedTime(start);
        var share = (Environment.CpuUsage.TotalTime - cpu) / (elapsed * Environment.ProcessorCount);
        return new BenchResult(plan, load.Latencies.Count, elapsed, load.Latencies, load.Errors, share);
    }

    /// <summary>Deletes each key that this run may have written, also after an interruption.</summary>
    /// <exception cref="KvException">A deletion has failed.</exception>
    public Task CleanUpAsync()
    {
        int[] written = [.. Enumerable.Range(0, plan.Keys).Where(key => _isWritten[key])];
        return LoadGenerator.FillAsync(
            written.Length, DeleteAtOnce,
            async (loop, at) => await ClientOf(loop).DeleteAsync(_keys[written[at]], WriteOptions.Strong),
            CancellationToken.None);
    }

    private ValueTask SendAsync(int loop, ref LoadRandom random)
    {
        var key = _chooser.Next(ref random);
        return plan.Mix.NextIsGet(ref random)
            ? GetAsync(loop, _keys[key])
            : PutAsync(loop, key, plan.Write, CancellationToken.None);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask GetAsync(int loop, ReadOnlyMemory<byte> key)
    {
        var result = await ClientOf(loop).GetAsync(key, plan.Read);
        if (result.Error != KvError.None) throw new KvException(result.Error, result.ErrorMessage);
        Interlocked.Increment(ref _done);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask PutAsync(int loop, int key, WriteOptions options, CancellationToken cancellation)
    {
        _isWritten[key] = true;
        await ClientOf(loop).PutAsync(_keys[key], _keys.Value, options, cancellation);
        Interlocked.Increment(ref _done);
    }

    private KvClient ClientOf(int loop) => clients[loop % clients.Count];
}
