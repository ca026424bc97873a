namespace KvStore.Daemon.Ctl.Services.Checks;

/// <summary>
/// The health checks of one run of a program: when the next is due, and what they have found. It has no I/O, and takes
/// the time as a parameter.
/// </summary>
/// <param name="retryPause">The time between two checks, until three have failed in a row.</param>
/// <param name="slowPause">The time between two checks after that.</param>
internal sealed class CheckSeries(TimeSpan first, TimeSpan retryPause, TimeSpan slowPause)
{
    private const int FailuresInARow = 3;

    private int _failures;

    /// <summary>When the next check begins. Null while one runs, so two never overlap.</summary>
    public TimeSpan? Due { get; private set; } = first;

    /// <summary>True after a success, and false after three failures in a row. Null before either.</summary>
    public bool? IsHealthy { get; private set; }

    /// <summary>How the last check has failed. Null before the first, and after a success.</summary>
    public string? Failure { get; private set; }

    /// <summary>The checks of `exec`, which begin when the trial's time is over.</summary>
    public static CheckSeries OfTrial(TimeSpan now) => new(now, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5));

    /// <summary>The checks of `register`, which begin with the program.</summary>
    public static CheckSeries OfRegistration(TimeSpan now) =>
        new(now, TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(2));

    /// <returns>Whether to begin a check now.</returns>
    public bool TryBegin(TimeSpan now)
    {
        if (!(now >= Due)) return false;
        Due = null;
        return true;
    }

    /// <param name="failure">Null after a success.</param>
    public void OnResult(string? failure, TimeSpan now)
    {
        (Failure, _failures) = (failure, failure is null ? 0 : Math.Min(_failures + 1, FailuresInARow));
        if (failure is null || _failures == FailuresInARow) IsHealthy = failure is null;
        Due = now + (_failures == FailuresInARow ? slowPause : retryPause);
    }
}
