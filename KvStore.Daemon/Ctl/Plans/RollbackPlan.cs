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

    public IEnumerable<ReadOnlyMemory<byte>> Keys => _keys.Select(key => key.Key);

    /// <summary>The first key whose old record has expired by now.</summary>
    public ReadOnlyMemory<byte>? ExpiredKey { get; private set; }

    /// <summary>Whether a prefix's rollback leaves a key as it is if its history lacks the record.</summary>
    public bool SkipsIncomplete { get; init; }

    /// <summary>Why each such key was skipped.</summary>
    public List<string> Skipped { get; } = [];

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
                    Add(history, point);
                }
                catch (KvException incomplete)
                {
                    if (!SkipsIncomplete)
                        throw HistoryPoint.Refusal(incomplete.Message, $"--skip-incomplete rolls back the other keys; or {incomplete.Advice}");
                    Skipped.Add(incomplete.Message);
                }
            }
        }
    }

    /// <param name="point">Null undoes the last change.</param>
    /// <exception cref="KvException">The history does not have the record.</exception>
    public void Add(KeyHistory history, HistoryPoint? point)
    {
        var newest = history.Changes.Count > 0 ? history.Changes[^1] : null;
        var old = point is null ? BeforeLast(history) : point.In(history);
        if (old?.IsLiveAt(nowMs) == false) ExpiredKey ??= history.Key;
        else if (old is not null && old.Revision == newest?.Revision) return;
        WriteOperation? wanted = old?.IsLiveAt(nowMs) == true
            ? new WriteOperation(WriteKind.Put, history.Key, HistoryPoint.ValueOf(history, old)) { ExpiresAtMs = old.ExpiresAtMs ?? 0 }
            : null;
        _keys.Add((history.Key, newest is null ? null : newest with { Value = null }, wanted));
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

        List<WriteOperation> writes = [.. _keys.Select(key => key.Wanted is { } put ? plan.Want(put) : null).OfType<WriteOperation>()];
        writes.AddRange(plan.End(prunes: true));
        return writes;
    }

    private static RecordedChange? BeforeLast(KeyHistory history) => history.Changes switch
    {
        [.., var before, var last] => before.IsLiveAt(last.TimeMs) ? before : null,

        // A history that has dropped nothing is complete since before its first change, which then has created the key.
        [{ Kind: RecordedChangeKind.Put } only] when history.CompleteSinceMs < only.TimeMs => null,
        [] => throw HistoryPoint.Refusal(
            $"'{KeyText.Display(history.Key.Span)}' has no record, and no change since {DocumentWriter.MomentText(history.CompleteSinceMs)}",
            "check its spelling with 'kvctl history show --prefix PREFIX'. If it was deleted earlier, use a backup"),
        _ => throw HistoryPoint.Refusal(
            $"the history does not show what '{KeyText.Display(history.Key.Span)}' had before its last change",
            "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME --key KEY --overwrite'"),
    };
}
