using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>What an undo or a rollback does with one key: a conditional write, nothing, or an obstacle.</summary>
internal sealed record UndoStep(ReadOnlyMemory<byte> Key)
{
    public WriteOperation? Write { get; init; }

    public Obstacle? Obstacle { get; init; }

    /// <summary>The size of the key's present value. Null if it has no record, or was not read.</summary>
    public int? CurrentBytes { get; private init; }

    public ulong? CurrentExpiresAtMs { get; private init; }

    /// <summary>The value that the write replaces, unless it is too large to show.</summary>
    public byte[]? CurrentValue { get; private init; }

    /// <summary>The authors of the changes that it undoes.</summary>
    public Author[] Authors { get; private init; } = [];

    public IEnumerable<string> AuthorNames => Authors.Select(author => $"{author}").Distinct();

    /// <summary>The recorded time of the first of these changes.</summary>
    public long? ChangedMs { get; private init; }

    /// <inheritdoc cref="Verdict.IsAssumed"/>
    public bool IsAssumed { get; private init; }

    /// <summary>How many items of the key's history a repeat needs.</summary>
    public int NeededItems { get; private init; }

    /// <summary>What a plan says beside a deletion that rests on an assumption. Otherwise null.</summary>
    public string? Note => IsAssumed && Write is not null ? "created by hand; an earlier value is not recorded" : null;

    /// <summary>"add", "replace" or "delete". It needs a <see cref="Write"/>.</summary>
    public string Action => Write?.Kind == WriteKind.Delete ? "delete" : CurrentBytes is null ? "add" : "replace";

    /// <summary>Compares a key's past record with its present one.</summary>
    /// <param name="end">The position after the last change that it undoes.</param>
    /// <param name="conflict">Set if the present record must not be replaced.</param>
    /// <param name="nowMs">The time by which records expire.</param>
    public static UndoStep Of(
        KeyHistory history, Verdict past, int end, in ReadResult current, Obstacle? conflict, long nowMs)
    {
        var key = history.Key;
        var undone = history.Changes.Take(past.Next..end).Where(change => change.Kind != RecordedChangeKind.Baseline).ToList();
        var step = new UndoStep(key)
        {
            CurrentBytes = current.Found ? current.Value.Length : null,
            CurrentExpiresAtMs = current.ExpiresAtMs,
            Authors = [.. undone.Select(change => change.By).Distinct()],
            ChangedMs = undone.FirstOrDefault()?.TimeMs,
            IsAssumed = past.IsAssumed,
            NeededItems = history.Changes.Count - Math.Max(0, past.Next - 1),
        };
        if (past.Obstacle is null && Matches(current, past.Record, nowMs)) return step;
        var obstacle = past.Obstacle ?? past.Record switch
        {
            { } old when !old.IsLiveAt(nowMs) => Obstacle.Expired(key, old),
            { Value: null } old => Obstacle.ValueNotKept(key, old),
            _ => current is { Found: true, Lease: not 0 } ? Obstacle.Leased(key) : conflict,
        };
        if (obstacle is not null) return step with { Obstacle = obstacle };

        var write = past.Record is { Value: { } value } wanted
            ? new WriteOperation(WriteKind.Put, key, value) { ExpiresAtMs = wanted.ExpiresAtMs ?? 0 }
            : new WriteOperation(WriteKind.Delete, key);
        var condition = current.Found ? WriteCondition.IfRevision(current.Revision) : WriteCondition.IfAbsent;
        return step with
        {
            Write = write with { Condition = condition },
            CurrentValue = step.CurrentBytes <= RecordedChange.MaxValueBytes ? current.Value.ToArray() : null,
        };
    }

    /// <summary>
    /// Whether a key has the value and the expiry that a change has left. Revisions would differ after an undo of a
    /// later command, so they decide only for a value that was not kept. A record with a lease counts as absent.
    /// </summary>
    public static bool Matches(in ReadResult current, RecordedChange? change, long nowMs)
    {
        if (!current.Found || current.Lease != 0) return change?.IsLiveAt(nowMs) != true;
        if (change is not { Found: true }) return false;
        return change.Value is { } value
            ? current.ExpiresAtMs == change.ExpiresAtMs && current.Value.Span.SequenceEqual(value.Span)
            : current.Revision == change.Revision;
    }
}
