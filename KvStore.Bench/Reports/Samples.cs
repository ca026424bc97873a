namespace KvStore.Bench.Reports;

/// <summary>How a request has ended.</summary>
internal enum Answer
{
    TimedOut,
    Succeeded,

    /// <summary>The store has said that it is overloaded.</summary>
    Refused,
    Failed,
}

/// <summary>One request of an open loop. It is due so long after the start, and its latency counts from then.</summary>
internal readonly record struct Sample(double DueMs, double LatencyMs, Answer Answer);

/// <summary>All requests of an open loop. An answer after the deadline is a timeout, whatever it says.</summary>
internal sealed class Samples(IEnumerable<Sample> samples, double deadlineMs)
{
    private readonly Sample[] _all =
        [.. samples.Select(each => each.LatencyMs > deadlineMs ? each with { Answer = Answer.TimedOut } : each)];

    public int Failures => _all.Length - Count(Answer.Succeeded);

    public int Count(Answer answer) => _all.Count(each => each.Answer == answer);

    public double Percent(Answer answer) => 100.0 * Count(answer) / _all.Length;

    /// <summary>A request that did not succeed counts with the deadline, so that failing never improves a latency.</summary>
    public double QuantileMs(double fraction) => _all
        .Select(each => each.Answer == Answer.Succeeded ? each.LatencyMs : deadlineMs)
        .Order()
        .Skip((int)Math.Ceiling(fraction * _all.Length) - 1)
        .FirstOrDefault(double.NaN);

    /// <summary>The successes a second that were answered between two times after the start.</summary>
    public double Goodput(TimeSpan from, TimeSpan to) => _all
        .Where(static each => each.Answer == Answer.Succeeded)
        .Select(static each => TimeSpan.FromMilliseconds(each.DueMs + each.LatencyMs))
        .Count(end => end >= from && end < to) / (to - from).TotalSeconds;
}
