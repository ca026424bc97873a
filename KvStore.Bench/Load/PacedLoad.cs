using System.Diagnostics;
using System.Threading.Channels;
using KvStore.Core.Primitives;

namespace KvStore.Bench.Load;

/// <summary>
/// So many operations a second, whether or not earlier ones are answered. An operation's latency counts from the moment when it was due,
/// so a store that stops for a while cannot hide it by getting less to do.
/// </summary>
internal sealed class PacedLoad(ILoadTarget target, KeySpace keys, LoadOperation operation, double perSecond)
{
    /// <summary>Operations that may be in flight; further ones wait, and their latency grows.</summary>
    public const int Clients = 256;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(1);

    private readonly LatencyHistogram _latencies = new();
    private long _failures;

    /// <summary>Runs until <paramref name="end"/> has ended. The target is connected for <see cref="Clients"/> clients.</summary>
    public async Task<PacedResult> RunAsync(Task end)
    {
        var due = Channel.CreateUnbounded<long>(new UnboundedChannelOptions { SingleWriter = true });
        Task[] clients = [.. Enumerable.Range(0, Clients).Select(client => Task.Run(() => RunClientAsync(client, due.Reader)))];
        long started = Stopwatch.GetTimestamp();
        for (long sent = 0; !end.IsCompleted; await Task.Delay(Tick))
        {
            long now = Stopwatch.GetTimestamp();
            for (var wanted = (long)(Stopwatch.GetElapsedTime(started, now).TotalSeconds * perSecond); sent < wanted; sent++)
                due.Writer.TryWrite(now);
        }
        due.Writer.Complete();
        await Task.WhenAll(clients);
        await end;
        return new PacedResult(_latencies.Count, _latencies.QuantileNs(0.50) / 1e6, _latencies.QuantileNs(0.99) / 1e6, _failures);
    }

    private async Task RunClientAsync(int client, ChannelReader<long> due)
    {
        var random = new Prng((ulong)client);
        await foreach (long begin in due.ReadAllAsync())
        {
            try
            {
                await target.RunOnceAsync(client, operation, keys[random.Next(keys.Count)], keys.Value);
                _latencies.Record((long)Stopwatch.GetElapsedTime(begin).TotalNanoseconds);
            }
            catch (LoadFailedException)
            {
                Interlocked.Increment(ref _failures);
            }
        }
    }
}

/// <summary>What a <see cref="PacedLoad"/> saw. Latencies in milliseconds.</summary>
internal sealed record PacedResult(long Operations, double P50Ms, double P99Ms, long Failures);
