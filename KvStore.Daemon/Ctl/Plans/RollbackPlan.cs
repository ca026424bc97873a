using KvStore.Daemon.Ctl.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Plans;

/// <summary>Collects the records that a rollback wants. Only keys that have changed since its time are looked at.</summary>
/// <param name="nowMs">The cluster's time.</param>
internal sealed class RollbackPlan(long nowMs)
{
    private readonly List<(ReadOnlyMemory<byte> Key, RecordedChange? Newest, WriteOperation? Wanted)> _keys = [];
    private readonly List<ReadOnlyMemory<byte>> _expired = [];
    private readonly List<SkippedKey> _incomplete = [];

    public IEnumerable<ReadOnlyMemory<byte>> Keys => _keys.Select(key => key.Key).Concat(_expired);

    /// <summary>Whether a prefix's rollback leaves a key as it is if its history lacks the record.</summary>
    public bool SkipsIncomplete { get; init; }

    /// <exception cref="KvException">The history of some key may not reach back to the time.</exception>
    public async Task AddPrefixAsync(KeyHistoryReader reader, byte[] prefix, HistoryPoint point)
    {
        await foreach (var (_, page) in reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Prefix, prefix) { SinceMs = point.TimeMs }))
        {
            if (page.Policies.Find(prefix) is null)
            {
                throw HistoryPoint.Refusal(
                    $"not all keys under '{KeyText.Display(prefix)}' have a history", "give a prefix from 'kvctl history list', or a longer one");
            }

            if (page.Policies.All.MaxBy(policy => policy.CompleteMs) is { } latest && latest.CompleteMs > point.TimeMs)
                throw HistoryPoint.TooShort(latest.Prefix.Span, latest.CompleteMs);
            foreach (var history in page.Keys)
            {
                try
                {
                    if (!TryAdd(history, point.In(history))) _expired.Add(history.Key);
                }
                catch (KvException incomplete)
                {
                    if (!SkipsIncomplete)
                        throw HistoryPoint.Refusal(incomplete.Message, $"--skip-incomplete rolls back the other keys; or {incomplete.Advice}");
                    _incomplete.Add(new SkippedKey(history.Key, incomplete.Message));
                }
            }
        }
    }

    /// <param name="point">Null undoes the last change.</param>
    /// <exception cref="KvException">The history does not have the record, or that has expired.</exception>
    public void Add(KeyHistory history, HistoryPoint? point)
    {
        var old = point is null ? BeforeLast(history) : point.In(history);
        if (TryAdd(history, old)) return;
        throw HistoryPoint.Refusal(
            $"the old record of '{KeyText.Display(history.Key.Span)}' has expired by now, so it cannot return, and nothing was changed",
            old!.Value is null ? "use a backup: 'kvctl snapshot export DIRECTORY KEY --at TIME'"
            : $"'kvctl get KEY --at {old.Revision.VersionText}' prints its value, which you can put again");
    }

    /// <summary>Returns the writes, after the plan has read the <see cref="Keys"/>.</summary>
    /// <exception cref="KvException">A key has changed since its history was read.</exception>
    public List<WriteOperation> WritesOf(KeyPlan plan)
    {
        foreach (var (key, newest, _) in _keys)
        {
            var expected = newest is { Found: true } ? newest.Revision : WireRevision.None;
            if (plan.RevisionOf(key.Span) is { } stored && stored != expected && !(stored.IsNone && newest!.ExpiresAtMs is not null))
                throw PlanWriter.Conflict(key.Span);
        }

        // A key that is absent needs nothing, because its old record would be gone, too.
        foreach (var key in _expired.Where(key => plan.Has(key.Span))) plan.SkipExpired(key.Span);
        foreach (var (key, reason) in _incomplete) plan.Skip(key.Span, reason);
        List<WriteOperation> writes = [.. _keys.Select(key => key.Wanted is { } put ? plan.Want(put) : null).OfType<WriteOperation>()];
        writes.AddRange(plan.End(prunes: true));
        return writes;
    }

    /// <summary>Returns false if the old record has expired.</summary>
    private bool TryAdd(KeyHistory history, RecordedChange? old)
    {
        if (old?.IsLiveAt(nowMs) == false) return false;
        var newest = history.Changes.Count > 0 ? history.Changes[^1] : null;
        if (old is not null && old.Revision == newest?.Revision) return true;
        WriteOperation? wanted = old is null ? null
            : new WriteOperation(WriteKind.Put, history.Key, HistoryPoint.ValueOf(history, old)) { ExpiresAtMs = old.ExpiresAtMs ?? 0 };
        _keys.Add((history.Key, newest is null ? null : newest with { Value = null }, wanted));
        return true;
    }

    private static RecordedChange? BeforeLast(KeyHistory history) => history.Changes switch
    {
        [.., var before, var last] => before.IsLiveAt(last.EarliestMs) ? before : null,

        // A history that has dropped nothing is complete since before its first change, which then has created the key.
        [{ Kind: RecordedChangeKind.Put } only] when history.CompleteSinceMs < only.LoggedByMs => null,
        [] => throw HistoryPoint.Refusal(
            $"'{KeyText.Display(history.Key.Span)}' has no record, and no change since {DocumentWriter.MomentText(history.CompleteSinceMs)}",
            "check its spelling with 'kvctl history show --prefix PREFIX'. If it was deleted earlier, use a backup"),
        _ => throw HistoryPoint.Refusal(
            $"the history does not show what '{KeyText.Display(history.Key.Span)}' had before its last change",
            "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME --key KEY --overwrite'"),
    };
}
