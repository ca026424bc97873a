using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>Collects the records that a rollback wants. Only keys that have changed since its time are looked at.</summary>
/// <param name="nowMs">The cluster's time.</param>
internal sealed class RollbackPlan(long nowMs)
{
    /// <summary>The note that the writes of a rollback have in a history.</summary>
    public const string Message = "rollback";

    /// <summary>About what a change takes in a history beside its value.</summary>
    private const int ChangeBytes = 160;

    private const string SkipAdvice = "--skip-incomplete rolls back the keys that the history still has, if any";

    private readonly List<Undone> _keys = [];
    private readonly List<ReadOnlyMemory<byte>> _expired = [];
    private readonly List<SkippedKey> _incomplete = [];

    /// <summary>The room of each partition that was read.</summary>
    private readonly List<HistoryRoom> _rooms = [];

    /// <summary>A prefix whose history has forgotten whole keys since the time.</summary>
    private SkippedKey? _forgotten;

    /// <summary>The keys that a client has written since their histories were read. The plan skips them.</summary>
    public List<ReadOnlyMemory<byte>> Changed { get; } = [];

    /// <summary>Says why the writes may push out changes that a repeat needs. Null if they do not.</summary>
    public string? Risk { get; private set; }

    /// <summary>Whether some keys under the prefix have only their manual changes recorded.</summary>
    public bool IsManual { get; private set; }

    /// <summary>Whether no key under the prefix has a recorded change since the time.</summary>
    public bool IsEmpty { get; private set; } = true;

    /// <summary>Whether a rollback has made the last change of a key.</summary>
    public bool FollowsRollback => _keys.Exists(key => key.Newest?.By.Message == Message);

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

            IsManual |= page.Policies.HasManual;
            if (page.Policies.All.MaxBy(policy => policy.CompleteMs) is { } latest && latest.CompleteMs > point.TimeMs)
                _forgotten = new(latest.Prefix, HistoryPoint.TooShort(latest.Prefix.Span, latest.CompleteMs).Message);
            if (_forgotten is not null && !SkipsIncomplete)
                throw HistoryPoint.Refusal(_forgotten.Reason, $"{HistoryPoint.UseBackup}\n  {SkipAdvice}");
            foreach (var history in page.Keys)
            {
                IsEmpty = false;
                if (UndoableOrSkipped(history, point) is not { } undoable) continue;
                try
                {
                    var isFull = history.Changes.Count >= page.Policies.Find(history.Key.Span)?.Keep;
                    if (!TryAdd(undoable, point.In(undoable), point.FirstAfter(undoable), isFull))
                        _expired.Add(history.Key);
                }
                catch (KvException incomplete)
                {
                    if (!SkipsIncomplete)
                        throw HistoryPoint.Refusal(incomplete.Message, $"--skip-incomplete rolls back the other keys; or {incomplete.Advice}");
                    _incomplete.Add(new SkippedKey(history.Key, incomplete.Message));
                }
            }

            if (page.Next.IsEmpty) _rooms.Add(page.Room);
        }

        if (_forgotten is not null && _keys.Count == 0) throw HistoryPoint.Refusal(_forgotten.Reason);
    }

    /// <param name="point">Null undoes the last change.</param>
    /// <exception cref="KvException">The history does not have the record, or that has expired.</exception>
    public void Add(KeyHistory history, HistoryPoint? point)
    {
        history = ManualChanges.Undoable(history, point);
        var old = point is null ? BeforeLast(history) : point.In(history);
        var first = point is null ? history.Changes[^1] : point.FirstAfter(history);
        if (TryAdd(history, old, first, isFull: false)) return;
        throw HistoryPoint.Refusal(
            $"the old record of '{KeyText.Display(history.Key.Span)}' has expired by now, so it cannot return, and nothing was changed",
            old!.Value is null ? "use a backup: 'kvctl snapshot export DIRECTORY KEY --at TIME'"
            : $"'kvctl get KEY --at {old.Revision.VersionText}' prints its value, which you can put again");
    }

    /// <summary>Returns the writes, after the plan has read the <see cref="Keys"/>.</summary>
    public List<WriteOperation> WritesOf(KeyPlan plan)
    {
        Changed.AddRange(_keys.Where(key => key.HasChangedIn(plan)).Select(key => key.Key));
        _keys.RemoveAll(key => key.HasChangedIn(plan));
        foreach (var key in Changed) plan.SkipChanged(key.Span);

        // A key that is absent needs nothing, because its old record would be gone, too.
        foreach (var key in _expired.Where(key => plan.Has(key.Span))) plan.SkipExpired(key.Span);
        foreach (var (key, reason) in _incomplete) plan.Skip(key.Span, reason);
        if (_forgotten is not null) plan.Report(_forgotten with { Reason = $"{_forgotten.Reason}, and may lack keys" });
        foreach (var key in _keys) plan.Date(key.Key.Span, key.ChangedMs);
        List<WriteOperation> writes = [.. _keys.Select(key => key.Wanted is { } put ? plan.Want(put) : null).OfType<WriteOperation>()];
        writes.AddRange(plan.End(prunes: true));
        if (_rooms.Count > 0) Risk = RiskOf(_keys.FindAll(key => key.Room >= 0 && plan.ConditionOf(key.Key.Span) is not null));
        return writes;
    }

    private KeyHistory? UndoableOrSkipped(KeyHistory history, HistoryPoint point)
    {
        try
        {
            return ManualChanges.Undoable(history, point);
        }
        catch (KvException overwritten)
        {
            _incomplete.Add(new SkippedKey(history.Key, overwritten.Message));
            return null;
        }
    }

    /// <summary>
    /// Returns the <see cref="Risk"/> of these writes. The partitions of a node share their room, so it checks each
    /// partition's room against the deletions of all.
    /// </summary>
    private string? RiskOf(List<Undone> written)
    {
        var deletionBytes = (long)ChangeBytes * written.Count(key => key.Wanted is null);
        var lacksRoom = written.GroupBy(key => key.Room).Any(keys => deletionBytes > _rooms[keys.Key].Bytes
            || keys.Sum(key => ChangeBytes + (long)(key.Wanted?.Value.Length ?? 0)) > _rooms[keys.Key].ReturningBytes);
        return lacksRoom ? "the history is near its limit, so if this rollback is interrupted, the rest may be lost"
            : written.Exists(key => key.IsFull)
                ? "keys are at their --keep, so if this rollback is interrupted, repeat it with --skip-incomplete"
            : null;
    }

    /// <summary>Returns false if the old record has expired.</summary>
    private bool TryAdd(KeyHistory history, RecordedChange? old, RecordedChange? first, bool isFull)
    {
        if (old?.IsLiveAt(nowMs) == false) return false;
        var newest = history.Changes.Count > 0 ? history.Changes[^1] : null;
        if (old is not null && old.Revision == newest?.Revision) return true;
        WriteOperation? wanted = old is null ? null
            : new WriteOperation(WriteKind.Put, history.Key, HistoryPoint.ValueOf(history, old)) { ExpiresAtMs = old.ExpiresAtMs ?? 0 };
        newest = newest is null ? null : newest with { Value = null };
        _keys.Add(new Undone(history.Key, newest, wanted, first?.TimeMs, isFull, Room: history.IsManual ? -1 : _rooms.Count));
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

    /// <param name="IsFull">Whether one more change pushes out the wanted record.</param>
    /// <param name="Room">The position of its partition in the list of rooms. -1 in a manual history.</param>
    private sealed record Undone(
        ReadOnlyMemory<byte> Key, RecordedChange? Newest, WriteOperation? Wanted, long? ChangedMs, bool IsFull,
        int Room)
    {
        public bool HasChangedIn(KeyPlan plan) =>
            plan.RevisionOf(Key.Span) is { } stored
            && stored != (Newest is { Found: true } ? Newest.Revision : WireRevision.None)
            && !(stored.IsNone && Newest!.ExpiresAtMs is not null);
    }
}
