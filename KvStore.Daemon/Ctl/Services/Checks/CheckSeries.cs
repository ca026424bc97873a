namespace KvStore.Daemon.Ctl.Services.Checks;

/// <summary>
/// The health checks of one run of a program: when the next is due, and what they have found. It has no I/O, and takes
/// the time as a parameter.
/// </summary>
internal sealed class CheckSeries(TimeSpan first)
{
    private const int FailuresInARow = 3;

    private int _failures;

    /// <summary>When the next check begins. Null while one runs, so two never overlap.</summary>
    public TimeSpan? Due { get; private set; } = first;

    /// <summary>Whether the last three checks have failed.</summary>
    public bool IsFailing => _failures == FailuresInARow;

    /// <summary>How the last check has failed. Null before the first, and after a success.</summary>
    public string? Failure { get; private set; }

    /// <returns>Whether to begin a check now.</returns>
    public bool TryBegin(TimeSpan now)
    {
        if (!(now >= Due)) return false;
        Due = null;
        return true;
    }

    /// <param name="failure">Null after a success.</param>
    /// <param name="next">When the next check begins.</param>
    public void OnResult(string? failure, TimeSpan next) =>
        (Failure, Due, _failures) = (failure, next, failure is null ? 0 : Math.Min(_failures + 1, FailuresInARow));
}
