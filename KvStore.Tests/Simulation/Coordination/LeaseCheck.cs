namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Checks when the leases of one partition have ended, and that the holders of a lock have followed each other.</summary>
/// <param name="held">The leases whose holders were told of their grant.</param>
internal sealed class LeaseCheck(PartitionModel model, List<HeldLease> held, FaultTimes faults)
{
    private const long GraceMs = 5_000;

    /// <summary>The grace of a primary that has just recovered, a tick at each end of it, and a commit.</summary>
    private const long EndsWithinMs = GraceMs + 3_000;

    /// <summary>A shorter lease may expire before the primary has noticed that it has lost its majority.</summary>
    private const long SurvivesFromMs = 3_500;

    /// <param name="hasElection">Whether the partition has had a new primary in a period.</param>
    public IEnumerable<string> Problems(long nowMs, Func<long, long, bool> hasElection)
    {
        foreach (var end in model.Ends.Where(end => end.IsExpiry))
            if (WhyEarly(end) is { } reason) yield return $"lease {end.Lease.Id:x16} ({end.Lease.TtlMs} ms) has expired at {end.AtMs} ms, {reason}";
        foreach (var (lease, untilMs) in model.Ends.Select(end => (end.Lease, end.AtMs)).Concat(model.Leases.Values.Select(lease => (lease, nowMs))))
        {
            for (var (fromMs, forMs) = (lease.RenewedMs, lease.TtlMs + EndsWithinMs); fromMs + forMs < untilMs;
                fromMs = faults.NextLived(fromMs + 1_000))
            {
                if (faults.IsCalm(fromMs, fromMs + forMs) && !hasElection(fromMs, fromMs + forMs))
                    yield return $"lease {lease.Id:x16} ({lease.TtlMs} ms) was last renewed at {lease.RenewedMs} ms, and still exists at {fromMs + forMs} ms";
            }
        }
    }

    public IEnumerable<string> LockProblems()
    {
        foreach (var holders in held.Where(lease => lease.Lock is not null).OrderBy(lease => lease.Lock!.Index).GroupBy(lease => lease.Name))
        {
            foreach (var (old, next) in holders.Zip(holders.Skip(1)))
            {
                var untilMs = Math.Min(old.KillAtMs, old.ReleasedMs);
                if (next.Lock!.AtMs < untilMs) yield return $"{next} holds the lock from {next.Lock.AtMs} ms, and {old} until {untilMs} ms";
                if (next.Lock.Results[0].Revision.Ticks <= old.Lock!.Results[0].Revision.Ticks) yield return $"{next} has no greater fencing token than {old}";
                if (old.CheckedWrites.Exists(index => index > next.Lock.Index)) yield return $"a checked write of {old} has taken effect after {next} began";
            }
        }
    }

    /// <summary>Clocks drift by up to a thousandth, and times are cut to milliseconds.</summary>
    private static long AtLeast(long durationMs) => durationMs - (durationMs / 1_000) - 2;

    private string? WhyEarly(LeaseEnd end)
    {
        var (lease, holder) = (end.Lease, held.Find(holder => holder.Id == end.Lease.Id));
        if (end.AtMs < holder?.KillAtMs) return $"but its holder relied on it until {holder.KillAtMs} ms";
        if (end.AtMs < lease.RenewedMs + AtLeast(lease.TtlMs)) return $"but it was renewed at {lease.RenewedMs} ms";
        if (end.AtMs < end.TermBeganMs + AtLeast(GraceMs)) return $"but its primary was only elected at {end.TermBeganMs} ms";
        var isLiving = holder is { IsPersistent: true, TtlMs: >= SurvivesFromMs } && holder.GrantedMs < end.AtMs - lease.TtlMs && holder.StoppedMs >= end.AtMs;
        return isLiving && faults.HasOnlyOutages(lease.RenewedMs, end.AtMs) ? "but its holder was alive, and renewed it whenever it could" : null;
    }
}
