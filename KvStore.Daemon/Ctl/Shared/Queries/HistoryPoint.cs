using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>A place in key histories: a time, or the revision of one change. It never guesses what a history does not show.</summary>
/// <param name="TimeMs">By the cluster's clock; the earliest that the user may mean. 0 for a revision.</param>
/// <param name="Version">The revision as term.index, or null.</param>
internal sealed record HistoryPoint(long TimeMs, string? Version)
{
    public const string UseBackup =
        "choose a later time, or use a backup: 'kvctl snapshot restore DIRECTORY --at TIME'";
    private const string DoubtAdvice = "give another time, or a revision from 'kvctl history show KEY'. "
        + "'kvctl rollback --recorded-times' goes by the times that it lists";

    private const long FutureMs = 1_000;

    /// <summary>The latest time that the user may mean.</summary>
    private long LatestMs { get; init; } = TimeMs;

    private long TypedMs { get; init; }

    private bool IsAsRecorded { get; init; }

    /// <summary>Checks the text before kvctl connects.</summary>
    /// <exception cref="UsageException">It is neither a time nor a revision.</exception>
    public static void Check(string option, string text, bool takesRevision, CtlContext context)
    {
        if (VersionOf(text) is null) RestoreTime.Parse(text, context.Streams.Time.GetUtcNow(), context.Streams.Time.LocalTimeZone, option);
        else if (!takesRevision) throw new UsageException($"{option} needs a time here, because a revision belongs to one key");
    }

    /// <summary>
    /// Parses a revision, an age or a time. An age counts back from the cluster's clock, which dates the changes. A
    /// time is interpreted by this host's clock.
    /// </summary>
    /// <param name="name">A key or a prefix that the user may read.</param>
    /// <exception cref="UsageException">The time is in the future.</exception>
    public static async Task<HistoryPoint> OfAsync(string option, string text, KvClient client, byte[] name, CtlContext context)
    {
        if (VersionOf(text) is { } version) return new HistoryPoint(0, version);
        var clockMs = (await (await client.HistoryReaderAsync(context.Interrupted)).PoliciesAsync(name)).ClockMs;
        var hostMs = context.Streams.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var nowMs = clockMs > 0 ? clockMs : client.ClusterTimeMs > 0 ? (long)client.ClusterTimeMs : hostMs;
        var skewMs = Math.Abs(hostMs - nowMs) > ClockJump.ToleranceMs ? hostMs - nowMs : 0;

        // Release 0.3 reports only the log time, so a log that is ahead looks like a host that is behind.
        if (clockMs == 0 && skewMs < 0)
            throw Refusal($"the cluster time is {Spoken(skewMs)} ahead of this host's clock", "give a revision, or correct the clock");
        var isAge = RestoreTime.AgeMs(text.Trim()) is not null || text.Trim() is "now" or RestoreTime.Latest;
        var timeMs = RestoreTime.Read(option, text, DateTimeOffset.FromUnixTimeMilliseconds(isAge ? nowMs : hostMs), context);
        if (!isAge && skewMs != 0)
            context.Say($"kvctl: this host's clock is {Spoken(skewMs)} {(skewMs > 0 ? "ahead of" : "behind")} the cluster's. An age needs neither");

        // The user may have read the time from either clock.
        long[] meanings = [.. new[] { timeMs, isAge ? timeMs : timeMs - skewMs }.Where(meaning => meaning <= nowMs + FutureMs)];
        return meanings.Length > 0 ? new HistoryPoint(Math.Max(1, meanings.Min()), null) { LatestMs = meanings.Max(), TypedMs = timeMs }
            : throw new UsageException(
                $"{option} is in the future, because it is {DocumentWriter.MomentText(nowMs)} now: check the date and the time zone");

        static string Spoken(long ms) => SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Abs(ms)));
    }

    /// <summary>Returns the same time, for a user who has taken it from the history. No change is then in doubt.</summary>
    public HistoryPoint AsRecorded() =>
        Version is null ? this with { TimeMs = Math.Max(1, TypedMs), LatestMs = TypedMs, IsAsRecorded = true } : this;

    public static KvException Refusal(string message, string advice = UseBackup) => new(KvError.InvalidRequest, message) { Advice = advice };

    public static KvException TooShort(ReadOnlySpan<byte> key, long completeMs) =>
        Refusal($"the history of '{KeyText.Display(key)}' reaches back only to {DocumentWriter.MomentText(completeMs)}");

    /// <summary>Returns the value of a change that has left a record.</summary>
    public static ReadOnlyMemory<byte> ValueOf(KeyHistory history, RecordedChange change) => change.Value ?? throw Refusal(
        $"the history has not kept the value that '{KeyText.Display(history.Key.Span)}' had then, "
        + change.ValueBytes switch
        {
            0 => "because it has expired",
            > RecordedChange.MaxValueBytes => $"because it keeps no value above {RecordedChange.MaxValueBytes >> 10} KiB",
            _ => $"because one write replaced or deleted more than {HistoryPolicy.BaselineBytesAtLevel4 >> 20} MiB of values "
                + $"({HistoryPolicy.BaselineBytes >> 20} MiB before feature level 4)",
        },
        "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME'");

    /// <summary>Returns the change whose record the key had here, or null if it had none.</summary>
    /// <exception cref="KvException">The history does not have this place.</exception>
    public RecordedChange? In(KeyHistory history)
    {
        if (Version is null) return TimeMs >= history.CompleteSinceMs ? At(history) : throw TooShort(history.Key.Span, history.CompleteSinceMs);
        var change = history.Changes.FirstOrDefault(one => one.Revision.VersionText == Version) ?? throw Refusal(
            $"the history of '{KeyText.Display(history.Key.Span)}' has no revision {Version}", "'kvctl history show KEY' lists its revisions");
        return change.Found ? change : null;
    }

    /// <summary>Returns the first change after this place, or null.</summary>
    public RecordedChange? FirstAfter(KeyHistory history) => Version is null
        ? history.Changes.FirstOrDefault(change => change.TimeMs > TimeMs)
        : history.Changes.SkipWhile(change => change.Revision.VersionText != Version).ElementAtOrDefault(1);

    /// <summary>Reads the record that a key had here.</summary>
    public async Task<ReadResult> ReadAsync(KvClient client, byte[] key, CancellationToken cancellation)
    {
        var history = await (await client.HistoryReaderAsync(cancellation)).ReadAsync(key, TimeMs);
        var change = history.IsManual && Version is null ? InManual(history) : In(history);

        // A large value is not in the history, but it may still be the current one.
        if (change is { Value: null } && await client.GetAsync(key.AsMemory(), ReadOptions.Quorum, cancellation) is { Found: true } current
            && current.Revision == change.Revision) return current;
        return new ReadResult
        {
            Found = change is not null,
            Value = change is null ? default : ValueOf(history, change),
            Revision = change?.Revision ?? WireRevision.None,
            ExpiresAtMs = change?.ExpiresAtMs,
            Achieved = ReadConsistency.Quorum,
            FromPrimary = true,
            StalenessMs = 0,
        };
    }

    /// <summary>A manual history shows a record only until a gap begins, and never proves that a key was absent.</summary>
    private RecordedChange InManual(KeyHistory history)
    {
        var change = In(history with { CompleteSinceMs = 0 });
        var next = history.Changes.SkipWhile(one => !ReferenceEquals(one, change)).ElementAtOrDefault(1);
        return change is not null && next?.Kind != RecordedChangeKind.Baseline ? change : throw Refusal(
            $"only manual changes of '{KeyText.Display(history.Key.Span)}' are recorded, and they do not show its record at that time",
            "give a revision from 'kvctl history show KEY', or use a backup: 'kvctl snapshot export DIRECTORY KEY --at TIME'");
    }

    /// <summary>
    /// Returns the change if its record had not expired at this point, or else null. It throws if a clock jump leaves
    /// that in doubt.
    /// </summary>
    private RecordedChange? IfLive(KeyHistory history, RecordedChange last)
    {
        if (last.IsLiveAt(TimeMs)) return last;
        if (!last.IsLiveAt(Math.Max(0, TimeMs - (last.LatestMs - last.EarliestMs)))) return null;
        throw Refusal(
            $"the clocks have jumped, so it is unknown whether the record of '{KeyText.Display(history.Key.Span)}' had expired by that time",
            DoubtAdvice);
    }

    private RecordedChange? At(KeyHistory history)
    {
        if (IsAsRecorded) return history.At(TimeMs);
        var last = history.Changes.LastOrDefault(change => change.LatestMs <= TimeMs);
        var later = history.Changes.Reverse().TakeWhile(change => !ReferenceEquals(change, last));
        if (later.LastOrDefault(change => change.EarliestMs <= LatestMs) is not { } doubtful)
            return last is null ? null : IfLive(history, last);
        var cause = doubtful.Doubt is null ? "the clocks differ"
            : doubtful.MergedMs == 0 ? "the clocks have jumped"
            : "the clocks have jumped, or a node had started alone";
        throw Refusal(
            $"{cause}, so it is unknown whether the change of "
            + $"'{KeyText.Display(history.Key.Span)}' that is dated {DocumentWriter.MomentText(doubtful.TimeMs)} came before that time",
            DoubtAdvice);
    }

    private static string? VersionOf(string text) =>
        WireRevision.TryParse(text, out var revision) ? revision.VersionText
        : WireRevision.TryParseVersion(text, out var term, out var index) ? $"{term}.{index}"
        : null;
}
