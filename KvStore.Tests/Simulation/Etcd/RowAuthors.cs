using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>
/// Places each call in the <see cref="SerialOrder"/>, and checks its response there. Each row but that of an expiry must have one call as its author, and
/// no call may have two rows. A refused call is never an author.
/// </summary>
internal sealed class RowAuthors(ObservedEtcdCalls history, SerialOrder order)
{
    private readonly Dictionary<long, SeenCall> _authors = [];
    private readonly List<SeenCall> _compactions = history.Calls.FindAll(seen => seen is { Call.Compact: not null, Response: not null });

    /// <summary>The revision at which each call is known to have taken effect, or to have read.</summary>
    private readonly Dictionary<int, long> _places = [];

    /// <summary>The calls that have found their lease, and those that have not.</summary>
    public List<(SeenCall Call, bool IsAlive)> LeaseUses { get; } = [];

    public SeenCall? AuthorOf(long revision) => _authors.GetValueOrDefault(revision);

    /// <summary>The highest revision that can have existed at some time, because the author of the next one began later.</summary>
    public long LatestAt(long atNs) => _authors.Where(author => author.Value.InvokedNs > atNs).Min(author => (long?)author.Key - 1) ?? order.Last;

    /// <summary>Places the calls that were answered.</summary>
    public List<string?> PlaceAnswered() =>
        [.. history.Calls.Select(seen => seen.Response is not null ? PlaceCall(seen) : seen.Written is not null ? PlaceWrite(seen) : null)];

    /// <summary>Matches the remaining rows with the calls of unknown outcome and the merged writes (Kuhn's algorithm, because deletes look alike).</summary>
    public List<string> MatchRest()
    {
        var open = history.Calls.FindAll(seen =>
            seen.IsUnknown || (seen is { Native: WriteMode.Fast, Written: not null } && !_places.ContainsKey(seen.Number)));
        var rows = order.Rows.Where(row => !_authors.ContainsKey(row.Revision)).ToList();
        var candidates = rows.ToDictionary(row => row.Revision, row => open.FindAll(seen => seen.Before.Revision < row.Revision && Makes(seen.Call, row)));
        var matched = new Dictionary<int, long>();
        var orphans = rows.FindAll(row => row.EndedLease == 0 ? !Match(row.Revision, []) : !Makes(new() { LeaseRevoke = new() { ID = row.EndedLease } }, row));

        // Another matching may be the true one, so only an author without a rival bounds the time of its row.
        foreach (var (number, revision) in matched.Where(pair => candidates[pair.Value].Count == 1)) _authors[revision] = history.Calls[number];
        return orphans.ConvertAll(row => $"no call that may have had an effect gives {row}");

        bool Match(long revision, HashSet<int> tried)
        {
            var free = candidates[revision].Find(seen => tried.Add(seen.Number) && (!matched.TryGetValue(seen.Number, out var other) || Match(other, tried)));
            if (free is not null) matched[free.Number] = revision;
            return free is not null;
        }
    }

    /// <summary>An error has no revision. The model must give it at one that was current during the call.</summary>
    public List<string?> PlaceErrors() => [.. history.Calls.Where(HasVerdictOfState).Select(seen =>
    {
        var (first, hasLease) = (seen.Call.Range is { Serializable: true } ? 1 : seen.Before.Revision, seen.Error != EtcdModel.LeaseNotFound);
        if (!hasLease) LeaseUses.Add((seen, false));
        long[] compactions = [seen.Before.Compacted, history.MostCompactedBy(seen.CompletedNs)];
        for (var (revision, last) = (first, LatestAt(seen.CompletedNs)); revision <= last; revision++)
            if (compactions.Any(compacted => EtcdModel.Run(seen.Call, order, revision, compacted, hasLease).Error == seen.Error)) return null;
        return $"no revision gives the error of {seen}";
    })];

    /// <summary>A call that begins after another has ended must not take effect before it.</summary>
    /// <param name="isFaultless">Whether no primary was deposed, and each node could always reach one.</param>
    public IEnumerable<string> RealTimeProblems(bool isFaultless = false)
    {
        var ended = new Queue<SeenCall>(history.Calls.Where(seen => _places.ContainsKey(seen.Number) && seen.Native != WriteMode.Fast)
            .OrderBy(seen => seen.CompletedNs));
        var floor = 1L;
        foreach (var seen in history.Calls.Where(seen => _places.ContainsKey(seen.Number) && seen.Call.Range is not { Serializable: true }))
        {
            while (ended.TryPeek(out var earlier) && earlier.CompletedNs < seen.InvokedNs) floor = Math.Max(floor, _places[ended.Dequeue().Number]);
            var (revision, known) = (_places[seen.Number], Math.Max(floor, seen.Before.Revision));
            if (revision < known || (revision == known && AuthorOf(revision) == seen)) yield return $"revision {known} was reached before {seen}";
        }

        foreach (var seen in history.Calls.Where(seen => isFaultless && seen.Response is not null))
            if (seen.Revision < seen.ShownByNode) yield return $"its node had shown {seen.ShownByNode} before {seen}";

        foreach (var page in history.Pages.Where(page => !page.Request.IsFromFollower && (isFaultless || !page.MayBeUnconfirmed)))
        {
            var known = history.Calls.Where(seen => seen.Native == WriteMode.Strong && seen.CompletedNs < page.InvokedNs)
                .Select(seen => _places.GetValueOrDefault(seen.Number)).Append(page.Before.Revision).Max();
            if (page.Reply.Current < known) yield return $"revision {known} was reached before {page}";
        }
    }

    /// <summary>A replica that answers a serializable read may not have heard yet that history is on.</summary>
    private static bool HasVerdictOfState(SeenCall seen) => seen.Error is not null && seen.Error != EtcdException.TimedOut.Message
        && !(seen.Call.Range is { Serializable: true } && seen.Error == EtcdException.HistoryIsOff.Message);

    /// <summary>The model has no clock, and lists the keys of a lease in their order.</summary>
    private static IMessage WithoutTimes(SeenCall seen) => seen.Response switch
    {
        LeaseResponse lease when seen.Call.LeaseKeepAlive is not null => new LeaseResponse(lease) { TTL = 0 },
        LeaseTimeToLiveResponse lease => new LeaseTimeToLiveResponse
        {
            Header = lease.Header,
            ID = lease.ID,
            Keys = { lease.Keys.OrderBy(key => key.ToStringUtf8(), StringComparer.Ordinal) },
        },
        _ => seen.Response!,
    };

    private bool Makes(EtcdCall call, Row row) => row.Has(EtcdModel.Run(call, order, row.Revision - 1).Changes);

    private string? PlaceCall(SeenCall seen)
    {
        if (seen.Revision < 1 || seen.Revision > order.Last) return $"the history ends at {order.Last}, before {seen}";
        var (response, row) = (WithoutTimes(seen), order.RowAt(seen.Revision));
        var compacted = _compactions.Where(compaction => compaction.Revision < seen.Revision).Select(compaction => compaction.Call.Compact.Revision)
            .Append(seen.Call.Range is { Serializable: true } ? 0 : seen.Before.Compacted).Max();
        var asWrite = seen.Revision > 1 ? EtcdModel.Run(seen.Call, order, seen.Revision - 1, compacted) : null;
        var writes = asWrite is not null && response.Equals(asWrite.Response) && row.Has(asWrite.Changes);
        var due = writes ? asWrite! : EtcdModel.Run(seen.Call, order, seen.Revision, compacted);
        if (!writes && (due.Changes.Count > 0 || !response.Equals(due.Response)))
            return $"{seen}\n  as a read gives {Show(due)}\n  as a write gives {Show(asWrite)}\n  and there is {row}";
        if (due.UsesLease) LeaseUses.Add((seen, seen.Response is not (LeaseResponse { TTL: 0 } or LeaseTimeToLiveResponse { TTL: -1 })));
        return Place(seen, seen.Revision, writes);

        static string Show(ModelResult? result) => SeenCall.Show($"{result?.Response}{result?.Error} {RowChange.Show(result?.Changes ?? [])}");
    }

    /// <summary>A fast write may have lost its entry, unless a later entry of the same term has a row.</summary>
    private string? PlaceWrite(SeenCall seen)
    {
        var entry = seen.Written!.Value;
        var isCommitted = seen.Native == WriteMode.Strong
            || (entry.Index != 0 && order.Rows.Any(row => row.Entry.Term == entry.Term && row.Entry.Index >= entry.Index));
        if (!isCommitted) return null;
        var row = order.RowAt(order.RevisionAfter(entry.Index));
        if (row.Entry.Index == entry.Index) return Makes(seen.Call, row) ? Place(seen, row.Revision, writes: true) : $"{seen} does not give {row}";
        return EtcdModel.Run(seen.Call, order, row.Revision).Changes.Count == 0 ? Place(seen, row.Revision, writes: false) : $"there is no row of {seen}";
    }

    private string? Place(SeenCall seen, long revision, bool writes)
    {
        _places[seen.Number] = revision;
        return writes && !_authors.TryAdd(revision, seen) ? $"row {revision} has two authors:\n  {seen}\n  {_authors[revision]}" : null;
    }
}
