using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>
/// What a history shows of a key's record at one place: the record, its absence, or an obstacle. These pure functions
/// decide that for `get --at`, `rollback`, `undo` and the page.
/// </summary>
/// <param name="Record">The change that left the record. Null if the key was absent, or with an obstacle.</param>
/// <param name="Next">The position of the first change after the place.</param>
internal sealed record Verdict(RecordedChange? Record, int Next)
{
    public Obstacle? Obstacle { get; private init; }

    /// <summary>
    /// Whether a program may have had another record there. A manual history cannot notice one that came and went
    /// between two changes, if the key is absent at the second one, and the tombstone is collected.
    /// </summary>
    public bool IsAssumed { get; private init; }

    public static Verdict Of(Obstacle obstacle) => new(null, 0) { Obstacle = obstacle };

    /// <param name="nowMs">The time by which records expire.</param>
    public static Verdict At(KeyHistory history, HistoryPoint point, long nowMs)
    {
        if (point.Version is null) return AtTime(history, point, nowMs);
        var position = history.Changes.ToList().FindIndex(change => change.Revision.VersionText == point.Version);
        if (position < 0) return Of(Obstacle.NoRevision(history.Key, point.Version));
        return new Verdict(history.Changes[position] is { Found: true } record ? record : null, position + 1);
    }

    /// <summary>Returns what a change has replaced. This needs no clock.</summary>
    public static Verdict Before(KeyHistory history, int position)
    {
        if (position == 0)
            return BeginsWithCreation(history) ? new Verdict(null, 0) : Of(Obstacle.NoPredecessor(history.Key));
        var before = history.Changes[position - 1];
        return new Verdict(before.IsLiveAt(LogMsOf(history.Changes[position])) ? before : null, position);
    }

    private static Verdict AtTime(KeyHistory history, HistoryPoint point, long nowMs)
    {
        var changes = history.Changes.ToList();
        var next = changes.FindLastIndex(point.Follows) + 1;
        var (last, following) = (changes.ElementAtOrDefault(next - 1), changes.ElementAtOrDefault(next));

        // A baseline of a manual history has its real time, so it may prove a record from before the history.
        if (point.TimeMs < history.CompleteSinceMs && !(history.IsManual && last is not null))
            return Of(Obstacle.TooOld(history.Key, history.CompleteSinceMs));
        if (history.IsManual && following?.Kind == RecordedChangeKind.Baseline)
            return Of(Obstacle.NotRecorded(history.Key));
        if (changes.Skip(next).FirstOrDefault(point.MayFollow) is { } doubtful)
            return Of(Obstacle.InDoubt(history.Key, doubtful));
        if (last is not null && last.IsLiveAt(point.TimeMs))
        {
            var isWitnessed = last.IsLiveAt(following is null ? nowMs : LogMsOf(following));
            return new Verdict(last, next) { IsAssumed = history.IsManual && !isWitnessed };
        }

        var doubtMs = point.IsAsRecorded || last is null ? 0 : last.LatestMs - last.EarliestMs;
        return last?.IsLiveAt(Math.Max(0, point.TimeMs - doubtMs)) == true
            ? Of(Obstacle.ExpiryInDoubt(history.Key))
            : new Verdict(null, next) { IsAssumed = history.IsManual };
    }

    /// <summary>A history from before level 5 shows it only by being complete before its first change.</summary>
    private static bool BeginsWithCreation(KeyHistory history) => history.BeginsWithCreation
        || (history.Changes[0] is { Kind: RecordedChangeKind.Put } first && history.CompleteSinceMs < first.LoggedByMs);

    /// <summary>A change without a log time of its own has that as its only time.</summary>
    private static long LogMsOf(RecordedChange change) => change.LogMs > 0 ? change.LogMs : change.TimeMs;
}
