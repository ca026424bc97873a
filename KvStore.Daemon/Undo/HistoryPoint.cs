using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Undo;

/// <summary>A place in key histories: a time, or the revision of one change.</summary>
/// <param name="TimeMs">By the cluster's clock; the earliest that the user may mean. 0 for a revision.</param>
/// <param name="Version">The revision as term.index, or null.</param>
internal sealed record HistoryPoint(long TimeMs, string? Version = null)
{
    /// <summary>How far a time may be ahead of the cluster's clock.</summary>
    public const long FutureMs = 1_000;

    /// <summary>The latest time that the user may mean.</summary>
    public long LatestMs { get; init; } = TimeMs;

    public long TypedMs { get; init; } = TimeMs;

    /// <summary>Whether the user has taken the time from the history. No change is then in doubt.</summary>
    public bool IsAsRecorded { get; private init; }

    /// <summary>Returns null unless the text is a revision.</summary>
    public static HistoryPoint? OfRevision(string text) =>
        WireRevision.TryParse(text, out var revision) ? new HistoryPoint(0, revision.VersionText)
        : WireRevision.TryParseVersion(text, out var term, out var index) ? new HistoryPoint(0, $"{term}.{index}")
        : null;

    public HistoryPoint AsRecorded() =>
        Version is null ? this with { TimeMs = Math.Max(1, TypedMs), LatestMs = TypedMs, IsAsRecorded = true } : this;

    /// <summary>Whether a change was certainly made by this time.</summary>
    public bool Follows(RecordedChange change) => (IsAsRecorded ? change.TimeMs : change.LatestMs) <= TimeMs;

    /// <summary>Whether a change that it does not follow may still have been made by this time.</summary>
    public bool MayFollow(RecordedChange change) => !IsAsRecorded && change.EarliestMs <= LatestMs;
}
