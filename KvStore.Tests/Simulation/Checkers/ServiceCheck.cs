using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>While nothing fails, every request with time enough is answered, also during membership changes.</summary>
/// <param name="isExcused">Whether requests may fail in a period, which is given in milliseconds.</param>
internal sealed class ServiceCheck(Func<long, long, bool>? isExcused = null) : IHistoryCheck
{
    private const int EnoughMs = 1_000;

    /// <summary>The start-up time in which refusals are allowed. A cluster that has just been bootstrapped has no primaries yet.</summary>
    private const long BootstrappedNs = 10_000_000_000;

    public string Name => "service";

    public IEnumerable<string> Check(ObservedHistory history) => !history.IsFaultless ? [] :
    [
        .. history.Writes.Where(w => IsFailure(w.Outcome, w.Error) && IsDue(w.InvokedNs, w.TimeoutMs)).Select(w => $"refused, although nothing failed: {w}"),
        .. history.ReadErrors.Where(e => IsFailure(e.Outcome, e.Error) && IsDue(e.InvokedNs, e.TimeoutMs))
        .Select(e => $"refused, although nothing failed: {e.Read}"),
    ];

    /// <summary>A missing answer counts as a failure too. A node that was removed says that it is stopping, and clients ask another one.</summary>
    private static bool IsFailure(Outcome outcome, KvError error) =>
        error is not (KvError.IdReused or KvError.IdExpired)
            && (outcome == Outcome.Unknown || (outcome != Outcome.Applied && error is not (KvError.ConditionFailed or KvError.ShuttingDown)));

    private bool IsDue(long invokedNs, int timeoutMs) => invokedNs >= BootstrappedNs && timeoutMs >= EnoughMs
        && isExcused?.Invoke(invokedNs / 1_000_000, (invokedNs / 1_000_000) + timeoutMs) != true;
}
