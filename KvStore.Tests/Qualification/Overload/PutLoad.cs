using System.Diagnostics;
using KvStore.Protocol.Links;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>A number of puts, and what became of each. Times are seconds since the start.</summary>
internal sealed class PutLoad
{
    /// <summary>The default deadline of a request.</summary>
    public const double DeadlineSeconds = 5;

    private readonly Stopwatch _time = Stopwatch.StartNew();
    private readonly TaskCompletionSource _answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Func<int, Task<string>> _put;
    private readonly (double Due, double End)[] _times;
    private int _unanswered;

    private PutLoad(int count, Func<int, Task<string>> put)
    {
        (_put, _unanswered, _times) = (put, count, new (double, double)[count]);
        Answers = [.. Enumerable.Repeat("no answer", count)];
    }

    /// <summary>In the order of the puts.</summary>
    public string[] Answers { get; }

    public int Failures => Answers.Length - Answers.Count(IHeavyWriter.Acknowledged);

    /// <summary>The time of the last answer.</summary>
    public double Seconds => _times.Max(times => times.End);

    public double MaxLatency => _times.Max(times => times.End - times.Due);

    /// <summary>How far an open loop has fallen behind its schedule at most.</summary>
    public double MaxLag { get; private set; }

    /// <summary>The most frequent answers.</summary>
    public string Tally => string.Join("; ", Answers.Select((answer, n) => IsLate(n) ? $"{answer}, late" : answer)
        .CountBy(answer => answer).OrderByDescending(each => each.Value).Take(6)
        .Select(each => $"{each.Value} {each.Key}"));

    private double Now => _time.Elapsed.TotalSeconds;

    /// <summary>Sends at a fixed rate, whatever becomes of earlier puts.</summary>
    public static async Task<PutLoad> OpenLoopAsync(
        int perSecond, int seconds, Func<int, Task<string>> put, CancellationToken stop)
    {
        var load = new PutLoad(perSecond * seconds, put);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(4));
        for (var next = 0; next < load.Answers.Length && await timer.WaitForNextTickAsync(stop);)
        {
            load.MaxLag = Math.Max(load.MaxLag, load.Now - ((double)next / perSecond));
            var due = Math.Min(load.Answers.Length, load.Now * perSecond);
            FlushScope.Enter();
            for (; next < due; next++) _ = load.SendAsync(next, (double)next / perSecond);
            FlushScope.Leave();
        }

        return await load.EndAsync(TimeSpan.FromSeconds(3 * DeadlineSeconds), stop);
    }

    /// <summary>Keeps so many puts in flight. If that is all of them, the load is a burst.</summary>
    public static Task<PutLoad> ClosedLoopAsync(
        int count, int inFlight, Func<int, Task<string>> put, CancellationToken stop)
    {
        var load = new PutLoad(count, put);
        var last = inFlight - 1;
        for (var first = 0; first < inFlight; first++) _ = SendFromAsync(first);
        return load.EndAsync(Eventually.Deadline, stop);

        async Task SendFromAsync(int first)
        {
            for (var n = first; n < count; n = Interlocked.Increment(ref last)) await load.SendAsync(n, load.Now);
        }
    }

    /// <summary>Returns the rate of the acknowledgements that came in this period, and within their deadline.</summary>
    public double Goodput(double from, double to) => Enumerable.Range(0, Answers.Length).Count(n =>
        Answers[n] == IHeavyWriter.Acknowledged && !IsLate(n) && _times[n].End >= from && _times[n].End < to)
        / (to - from);

    private bool IsLate(int number) => _times[number].End - _times[number].Due > DeadlineSeconds;

    private async Task SendAsync(int number, double due)
    {
        var put = _put(number);
        await ((Task)put).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _times[number] = (due, Now);
        Answers[number] =
            put.IsCompletedSuccessfully ? await put : put.Exception?.GetBaseException().Message ?? "cancelled";
        if (Interlocked.Decrement(ref _unanswered) == 0) _answered.SetResult();
    }

    private async Task<PutLoad> EndAsync(TimeSpan timeout, CancellationToken stop)
    {
        await _answered.Task.WaitAsync(timeout, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stop.ThrowIfCancellationRequested();
        return this;
    }
}
