using KvStore.Core.Node.Etcd.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>A lease lives until it is revoked or its time is over, takes its keys along, and never returns.</summary>
internal sealed class EtcdLeaseCheck(ObservedEtcdCalls history, SerialOrder order, RowAuthors authors)
{
    /// <param name="stored">The leases that exist at the last revision.</param>
    public IEnumerable<string> Problems(IReadOnlySet<long> stored)
    {
        foreach (var record in order.StateAt(order.Last).Values.Where(record => record.Lease != 0 && !stored.Contains(record.Lease)))
            yield return $"{SeenCall.Show(record)} has outlived its lease";
        foreach (var uses in authors.LeaseUses.GroupBy(use => use.Call.Lease))
        {
            var alive = uses.Where(use => use.IsAlive).Select(use => use.Call).ToList();
            var gone = uses.Where(use => !use.IsAlive || use.Call.Call.LeaseRevoke is not null).Select(use => use.Call).MinBy(seen => seen.CompletedNs);
            var end = order.Rows.FirstOrDefault(row => row.EndedLease == uses.Key);
            if ((gone is not null || end is not null) && stored.Contains(uses.Key)) yield return $"lease {uses.Key} has ended, and still exists";
            if (gone is not null && ProblemAfter(gone, alive) is { } returned) yield return returned;
            if (end is not null && ProblemAfter(end, alive) is { } late) yield return late;
            if (EarlyExpiry(uses.Key, Math.Min(gone?.CompletedNs ?? long.MaxValue, FirstKnownNs(end)), alive) is { } early) yield return early;
        }
    }

    private string? ProblemAfter(SeenCall gone, List<SeenCall> alive)
    {
        if (alive.Find(seen => seen.InvokedNs > gone.CompletedNs) is { } later) return $"a lease has returned:\n  {gone}\n  {later}";
        var revision = FirstWithKeyOf(gone.Lease, authors.LatestAt(gone.CompletedNs));
        return revision is null ? null : $"a key has its lease at revision {revision}, after {gone}";
    }

    private string? ProblemAfter(Row end, List<SeenCall> alive)
    {
        if (FirstWithKeyOf(end.EndedLease, end.Revision) is { } revision) return $"a key has its lease at revision {revision}, after {end}";
        var later = alive.Find(seen => authors.AuthorOf(end.Revision) != seen && (seen.Revision >= end.Revision || seen.Call.LeaseRevoke is not null));
        return later is null ? null : $"a lease is in use after its end:\n  {end}\n  {later}";
    }

    private long? FirstWithKeyOf(long lease, long from)
    {
        for (var revision = from; revision <= order.Last; revision++)
            if (order.StateAt(revision).Values.Any(record => record.Lease == lease)) return revision;
        return null;
    }

    private long FirstKnownNs(Row? row) => history.Pages.Find(page => page.Reply.Current >= row?.Revision)?.CompletedNs ?? long.MaxValue;

    /// <summary>Clocks drift by up to a thousandth, and times are cut to milliseconds.</summary>
    private string? EarlyExpiry(long lease, long goneNs, List<SeenCall> alive)
    {
        if (history.Calls.Exists(seen => seen.Call.LeaseRevoke?.ID == lease && !seen.IsRefused && seen.InvokedNs <= goneNs)) return null;
        var renewal = alive.Find(seen => seen.Response is LeaseResponse told && goneNs < seen.InvokedNs + (told.TTL * 999_000_000) - 2_000_000);
        return renewal is null ? null : $"lease {lease} had expired by {goneNs / 1_000_000} ms, despite {renewal}";
    }
}
