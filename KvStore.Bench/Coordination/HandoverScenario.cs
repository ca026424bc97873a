using KvStore.Bench.Load;
using KvStore.Bench.Reports;
using static System.FormattableString;

namespace KvStore.Bench.Coordination;

/// <summary>
/// Contenders with a client each acquire one lock, hold it, release it, and ask again. Only an acquisition by another
/// contender than the previous holder is a handoff. In a fair queue, each waits one turn for each other contender.
/// </summary>
internal sealed class HandoverScenario(int contenders, int holdMs, TimeSpan duration)
{
    private double _endMs;
    private int _holders;

    // Only the holder of the lock changes these.
    private int _previous = -1;
    private int _turns;
    private int _handoffs;
    private int _longestWait;

    /// <summary>For the handoffs over etcd's.</summary>
    public Goal? RateGoal { get; init; }

    public async Task<IReadOnlyList<Cost>> MeasureAsync(ClientGroup clients)
    {
        await clients.ResizeAsync(contenders);
        string key = clients.NewPrefix() + "lock";

        // One turn of each compiles the code, and grants the leases of etcd's clients.
        await ClientGroup.ForEachAsync(
            contenders, at => clients[at].WithLockAsync(key, static () => Task.CompletedTask), clients.Cancellation);
        _endMs = Monotonic.NowMs + duration.TotalMilliseconds;
        await Task.WhenAll(Enumerable.Range(0, contenders).Select(async contender =>
        {
            while (Monotonic.NowMs < _endMs)
            {
                int askedAt = Volatile.Read(ref _turns);
                await clients[contender].WithLockAsync(key, () => Task.Run(() => Hold(contender, askedAt)));
            }
        })).WaitAsync(clients.Cancellation);
        string name = Invariant($"{contenders:N0} contenders hold a lock for {holdMs} ms");
        return
        [
            new($"{name}: handoffs", _handoffs / duration.TotalSeconds, "/s") { OverEtcd = RateGoal },
            new($"{name}: longest wait", _longestWait, "turns") { Goal = Goal.AtMost(1.5 * contenders) },
        ];
    }

    /// <summary>It blocks its thread, because the runtime's timers are too coarse for a millisecond.</summary>
    private void Hold(int contender, int askedAt)
    {
        if (Interlocked.Increment(ref _holders) > 1)
            throw new LoadFailedException("a lock has two holders");
        _longestWait = Math.Max(_longestWait, _turns - askedAt);
        _turns++;
        if (Monotonic.NowMs < _endMs)
        {
            _handoffs += contender == _previous ? 0 : 1;
            _previous = contender;
            Thread.Sleep(holdMs);
        }
        Interlocked.Decrement(ref _holders);
    }
}
