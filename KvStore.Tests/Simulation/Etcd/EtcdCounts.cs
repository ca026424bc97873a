using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>How often runs have reached the cases that the checks of the etcd keys are for.</summary>
/// <param name="Swaps">Transactions whose comparisons have held.</param>
/// <param name="Untold">Rows of calls whose outcome stayed unknown.</param>
internal readonly record struct EtcdCounts(long Runs, long Calls, long Answered, long Rows, long Swaps, long Untold, long Merges, long LeaseEnds, long Pages)
{
    public static EtcdCounts Of(ObservedEtcdCalls history, SerialOrder order, RowAuthors authors) => new(
        Runs: 1, history.Calls.Count, history.Calls.Count(seen => (seen.Response ?? seen.Error ?? (object?)seen.Written) is not null), order.Last - 1,
        history.Calls.Count(seen => seen.Response is TxnResponse { Succeeded: true } && seen.Call.Txn.Compare.Count > 0),
        order.Rows.Count(row => authors.AuthorOf(row.Revision) is { IsUnknown: true }),
        order.Rows.Count(row => authors.AuthorOf(row.Revision) is { Native: WriteMode.Fast, Written: { } told } && told.Term != row.Entry.Term),
        order.Rows.Count(row => row.EndedLease != 0), history.Pages.Count);

    public bool IsEnoughFor(int runs) => Math.Min(Rows, Pages) >= 100L * runs && Swaps >= 20L * runs && Math.Min(Untold, Math.Min(Merges, LeaseEnds)) >= runs;

    public EtcdCounts Plus(EtcdCounts other) => new(
        Runs + other.Runs, Calls + other.Calls, Answered + other.Answered, Rows + other.Rows, Swaps + other.Swaps, Untold + other.Untold,
        Merges + other.Merges, LeaseEnds + other.LeaseEnds, Pages + other.Pages);

    public override string ToString() => $"{Calls} calls in {Runs} runs, {Answered} answered, {Swaps} comparisons that held; {Rows} rows, {Untold} of "
        + $"unanswered calls, {Merges} of merges, {LeaseEnds} of ended leases; {Pages} pages";
}
