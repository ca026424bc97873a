using KvStore.Protocol.Client;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>How often runs have reached the cases that the checks of coordination are for.</summary>
internal readonly record struct CoordinationCounts(long Events, long Gaps, long ExpiredRecords, long Locks, long ExpiredLeases, long RepeatedSums)
{
    public static CoordinationCounts Of(CoordinationChecker checker)
    {
        var events = checker.History.Watches.SelectMany(watch => watch.Updates.Skip(1)).SelectMany(seen => seen.Update?.Events ?? []).ToList();
        var sums = checker.History.Writes.Where(write => write.Results.Any(result => result.Sum is not null)).CountBy(write => write.Id);
        return new CoordinationCounts(
            events.Count, events.Count(change => change.IsGap), events.Count(change => change.Cause == DeleteCause.Expired),
            checker.History.Leases.Count(lease => lease.Lock is not null), checker.Expiries, sums.Count(replies => replies.Value > 1));
    }

    public CoordinationCounts Plus(CoordinationCounts other) => new(
        Events + other.Events, Gaps + other.Gaps, ExpiredRecords + other.ExpiredRecords, Locks + other.Locks, ExpiredLeases + other.ExpiredLeases,
        RepeatedSums + other.RepeatedSums);

    public bool IsEnoughFor(int runs) => Events >= 100L * runs && Math.Min(Gaps, ExpiredRecords) >= 5L * runs
        && Math.Min(Locks, Math.Min(ExpiredLeases, RepeatedSums)) >= 2L * runs;

    public override string ToString() => $"{Events} watch events, {Gaps} of them after a gap and {ExpiredRecords} by expiry; {Locks} locks held; "
        + $"{ExpiredLeases} leases expired; {RepeatedSums} sums told again";
}
