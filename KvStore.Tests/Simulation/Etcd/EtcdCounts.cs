using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>How often runs have reached the cases that the checks of the etcd keys are for.</summary>
/// <param name="Swaps">Transactions whose comparisons have held.</param>
/// <param name="Untold">Rows of calls whose outcome stayed unknown.</param>
/// <param name="Ranges">Rows that a call has made by deleting many keys.</param>
/// <param name="Resumed">Pages that begin at a revision whose row is gone.</param>
/// <param name="Handovers">Locks that a waiter has got.</param>
internal readonly record struct EtcdCounts(
    long Runs, long Calls, long Answered, long Rows, long Swaps, long Untold, long Merges, long LeaseEnds, long Pages,
    long Ranges, long Resumed, long Handovers)
{
    public static EtcdCounts Of(ObservedEtcdCalls history, SerialOrder order, RowAuthors authors) => new(
        Runs: 1, history.Calls.Count, history.Calls.Count(seen => (seen.Response ?? seen.Error ?? (object?)seen.Written) is not null), order.Last - 1,
        history.Calls.Count(seen => seen.Response is TxnResponse { Succeeded: true } && seen.Call.Txn.Compare.Count > 0),
        order.Rows.Count(row => authors.AuthorOf(row.Revision) is { IsUnknown: true }),
        order.Rows.Count(row => authors.AuthorOf(row.Revision) is { Native: WriteMode.Fast, Written: { } told } && told.Term != row.Entry.Term),
        order.Rows.Count(row => row.EndedLease != 0), history.Pages.Count,
        order.Rows.Count(row => row.EndedLease == 0 && row.Changes.Count(change => change.Record.Version == 0) > 7), CountResumed(history.Pages),
        history.Calls.Count(seen => seen.Call.Txn is { Success: [_, { RequestRange.MaxCreateRevision: > 0 }] }
            && seen.Response is TxnResponse { Responses: [_, { ResponseRange.Kvs: [] }] }));

    public bool IsEnoughFor(int runs) =>
        Math.Min(Rows, Pages) >= 100L * runs && Swaps >= 20L * runs && ((long[])[Untold, Merges, LeaseEnds, Ranges, Resumed, Handovers]).Min() >= runs;

    public EtcdCounts Plus(EtcdCounts other) => new(
        Runs + other.Runs, Calls + other.Calls, Answered + other.Answered, Rows + other.Rows, Swaps + other.Swaps, Untold + other.Untold,
        Merges + other.Merges, LeaseEnds + other.LeaseEnds, Pages + other.Pages, Ranges + other.Ranges, Resumed + other.Resumed, Handovers + other.Handovers);

    public override string ToString() => $"{Calls} calls in {Runs} runs, {Answered} answered, {Swaps} comparisons that held, {Handovers} locks "
        + $"handed over; {Rows} rows, {Untold} of unanswered calls, {Merges} of merges, {LeaseEnds} of ended leases, {Ranges} of deleted ranges; "
        + $"{Pages} pages, {Resumed} of them without their rows";

    private static long CountResumed(List<SeenPage> pages)
    {
        var (oldest, resumed) = (0L, 0L);
        foreach (var page in pages)
        {
            if (page is { Request: { IsAt: false, IsLogIndex: false }, Reply.Oldest: 0 } && page.Request.Revision < oldest) resumed++;
            if (!page.Request.IsAt) oldest = Math.Max(oldest, page.Reply.Oldest);
        }

        return resumed;
    }
}
