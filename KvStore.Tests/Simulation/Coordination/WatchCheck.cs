using System.Text;
using KvStore.Protocol.Client;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>
/// Checks the promise of one watch in one partition. Each copy is a state of the model, no earlier than the copy before, and the first has all writes that were
/// acknowledged before the start. Without a listing, the events are exactly the changes between two states.
/// </summary>
/// <remarks>Several states may look alike to a watch. So the check keeps all states in which the watch may be, and fails when none is left.</remarks>
/// <param name="isHere">Whether a key lies in the partition.</param>
/// <param name="latestTimeAt">The latest cluster time that a node may have at a time of the world.</param>
internal sealed class WatchCheck(SeenWatch watch, ushort partition, PartitionModel model, Func<string, bool> isHere, Func<long, ulong> latestTimeAt)
{
    private const long FollowsWithinMs = 5_000;

    private readonly List<ModelState> _states = model.States;

    /// <summary>When each update came, and the state after the last one that it may show.</summary>
    private readonly List<(long AtMs, int Next)> _progress = [];

    private Dictionary<string, ModelRecord> _copy = [];
    private List<int> _candidates = [];

    /// <summary>Checks that the events of each update turn the records before into its records.</summary>
    public static string? EventProblemOf(SeenWatch watch)
    {
        var records = new Dictionary<string, ModelRecord>();
        foreach (var (atMs, update, _) in watch.Updates.Where(seen => seen.Update is not null))
        {
            foreach (var change in update!.Events)
            {
                ModelRecord? before = records.Remove(KeyOf(change), out var known) ? known : null;
                if (before != (change.Previous is { } previous ? ModelRecord.Of(previous) : null) || (before is null && change.Record is null))
                    return $"{watch}, at {atMs} ms: {Show(change)} does not follow {before}";
                if (change.Record is { } record) records[KeyOf(change)] = ModelRecord.Of(record);
            }

            if (!records.OrderBy(record => record.Key, StringComparer.Ordinal).SequenceEqual(RecordsOf(update)))
                return $"{watch}, at {atMs} ms: its events give {Show(records)}, but it has {Show(RecordsOf(update))}";
        }

        return null;
    }

    public static IEnumerable<KeyValuePair<string, ModelRecord>> RecordsOf(WatchUpdate update) =>
        update.Records.Values.Select(record => KeyValuePair.Create(Encoding.UTF8.GetString(record.Key.Span), ModelRecord.Of(record)));

    public static string Show(IEnumerable<KeyValuePair<string, ModelRecord>> records) =>
        $"[{string.Join(", ", records.Select(record => $"{record.Key}={record.Value.Value}@{record.Value.Index}"))}]";

    /// <param name="acknowledged">The writes of the partition that have taken effect.</param>
    /// <param name="mustFollow">Whether the watch must keep up in a period.</param>
    public string? Problem(List<ToldWrite> acknowledged, Func<long, long, bool> mustFollow)
    {
        var least = acknowledged.Where(write => write.AtMs < watch.StartedMs).Select(write => write.Index).DefaultIfEmpty().Max();
        _candidates = [_states.FindLastIndex(state => state.Index <= least)];
        foreach (var seen in watch.Updates)
        {
            if (Advance(seen, isFirst: ReferenceEquals(seen, watch.Updates[0])) is { } problem)
                return $"{watch}, partition {partition}, at {seen.AtMs} ms: {problem}";
        }

        var late = acknowledged.Find(write => IsLate(write) && mustFollow(Math.Max(write.AtMs, watch.StartedMs), DueMs(write)));
        return late is null ? null : $"{watch} lacks index {late.Index} of partition {partition} at {DueMs(late)} ms, which was acknowledged at {late.AtMs} ms";
    }

    private static string KeyOf(WatchEvent change) => Encoding.UTF8.GetString(change.Key.Span);

    private static string Show(WatchEvent change) => $"{change.Kind} {KeyOf(change)}@{change.Revision.Index}{(change.IsGap ? " (gap)" : "")} {change.Cause}";

    private long DueMs(ToldWrite write) => Math.Max(write.AtMs, watch.StartedMs) + FollowsWithinMs;

    private bool IsLate(ToldWrite write) => DueMs(write) < watch.EndedMs
        && !_progress.Exists(step => step.AtMs <= DueMs(write) && (step.Next == _states.Count || _states[step.Next].Index > write.Index));

    private string? Advance(SeenUpdate seen, bool isFirst)
    {
        var events = seen.Update?.Events.Where(change => isHere(KeyOf(change))).ToList() ?? [];
        var (isListed, nowMs, from) = (isFirst || seen.Listed.Contains(partition), latestTimeAt(seen.AtMs), _candidates[0]);
        if (!isListed && events.Count == 0) return null;
        var isDifference = isFirst || events.Exists(change => change.IsGap);
        if (isDifference && !isListed) return "it reports a gap without a listing";
        var later = Enumerable.Range(from, _states.Count - from);
        var starts = isListed && !isDifference ? later.Where(state => IsCopy(state, nowMs)).ToList() : _candidates;
        if (seen.Update is { } update) _copy = RecordsOf(update).Where(record => isHere(record.Key)).ToDictionary();
        var changes = events.FindAll(change => change.Cause != DeleteCause.Expired);
        var ends = isDifference ? later : starts.SelectMany(start => Follow(start, changes)).Distinct().Order();
        _candidates = [.. ends.Where(state => IsCopy(state, nowMs))];
        if (_candidates.Count == 0)
        {
            return $"{(isDifference ? "a listing gives" : "its events give")} no committed state from index {_states[from].Index} on\n  events: "
                + $"{string.Join(", ", events.Select(Show))}\n  copy: {Show(_copy)}"
                + string.Concat(_states.Skip(from).Take(6).Select(state => $"\n  at {state.Index}: {Show(state.Records.Where(r => watch.Covers(r.Key)))}"));
        }

        _progress.Add((seen.AtMs, _candidates[^1] + 1));
        return null;
    }

    /// <summary>Returns the states to which exactly these events lead.</summary>
    private IEnumerable<int> Follow(int state, List<WatchEvent> events)
    {
        for (var taken = 0; state < _states.Count; state++)
        {
            if (taken == events.Count) yield return state;
            if (state + 1 == _states.Count) break;
            var next = _states[state + 1];
            var shown = events.Skip(taken).TakeWhile(change => change.Revision.Index == next.Index).ToList();
            if (!AreEventsOf(next, shown)) break;
            taken += shown.Count;
        }
    }

    /// <summary>The order of different keys within an entry is not promised.</summary>
    private bool AreEventsOf(ModelState entry, List<WatchEvent> events)
    {
        return Sorted(entry.Changes.Where(change => watch.Covers(change.Key)).Select(change => (change.Key, change.Cause)))
            .SequenceEqual(Sorted(events.Select(change => (KeyOf(change), change.Cause))));

        IEnumerable<(string Key, DeleteCause Cause)> Sorted(IEnumerable<(string Key, DeleteCause Cause)> changes) => changes
            .Where(change => !entry.Changes.Contains(new ModelChange(change.Key, change.Cause, MayBeSilent: true)))
            .OrderBy(change => change.Key, StringComparer.Ordinal);
    }

    private bool IsCopy(int state, ulong nowMs)
    {
        var records = _states[state].Records;
        foreach (var (key, shown) in _copy)
            if (!records.TryGetValue(key, out var record) || shown != (watch.Options.KeysOnly ? record with { Value = "" } : record)) return false;
        return records.All(record => _copy.ContainsKey(record.Key) || !watch.Covers(record.Key) || record.Value.IsExpired(nowMs));
    }
}
