using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>
/// Sends requests at the times of a Poisson process, whatever becomes of earlier ones. <see cref="PacedLoad"/> does
/// not suit here: its timers send the requests of several milliseconds together, and it pauses after a failure.
/// </summary>
internal sealed class OpenLoop(double perSecond, Func<ValueTask<Answer>> send)
{
    /// <summary>The default deadline of kvd's clients.</summary>
    public const int UsualDeadlineMs = 5000;

    private readonly List<Sample> _samples = [];
    private readonly List<Task> _requests = [];

    public int DeadlineMs { get; init; } = UsualDeadlineMs;

    /// <summary>Runs once, until <paramref name="end"/> has ended. It then waits up to the deadline for answers.</summary>
    public async Task<Samples> RunAsync(Task end)
    {
        Task answered = await OwnThread.RunAsync(() => SendUntil(end));
        await end;
        await answered.WaitAsync(TimeSpan.FromMilliseconds(DeadlineMs))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (answered.IsCompleted) await answered;
        lock (_samples)
            return new Samples(_samples, DeadlineMs);
    }

    private Task SendUntil(Task end)
    {
        Libc.RemoveTimerSlack();
        double startMs = Monotonic.NowMs;
        for (double dueMs = 0; !end.IsCompleted; dueMs -= Math.Log(1 - Random.Shared.NextDouble()) * 1e3 / perSecond)
        {
            while (startMs + dueMs - Monotonic.NowMs is > 0 and double waitMs)
                Libc.Wait([], waitMs);
            _requests.Add(SendAsync(_requests.Count, startMs, dueMs));
        }
        return Task.WhenAll(_requests);
    }

    private async Task SendAsync(int number, double startMs, double dueMs)
    {
        lock (_samples)
            _samples.Add(new Sample(dueMs, DeadlineMs, Answer.TimedOut));
        Answer answer = await send();
        lock (_samples)
            _samples[number] = new Sample(dueMs, Monotonic.NowMs - startMs - dueMs, answer);
    }
}
