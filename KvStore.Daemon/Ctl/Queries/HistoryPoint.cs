using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Queries;

/// <summary>A place in key histories: a time, or the revision of one change. It never guesses what a history does not show.</summary>
/// <param name="TimeMs">0 for a revision.</param>
/// <param name="Version">The revision as term.index, or null.</param>
internal sealed record HistoryPoint(long TimeMs, string? Version)
{
    private const string UseBackup = "choose a later time, or use a backup: 'kvctl snapshot restore DIRECTORY --at TIME'";

    /// <summary>Checks the text before kvctl connects.</summary>
    /// <exception cref="UsageException">It is neither a time nor a revision.</exception>
    public static void Check(string option, string text, bool takesRevision, CtlContext context)
    {
        if (VersionOf(text) is null) RestoreTime.Parse(text, context.Streams.Time.GetUtcNow(), context.Streams.Time.LocalTimeZone, option);
        else if (!takesRevision) throw new UsageException($"{option} needs a time here, because a revision belongs to one key");
    }

    /// <summary>An age counts from the cluster's time, which the history has, too.</summary>
    /// <exception cref="UsageException">The time is in the future.</exception>
    public static HistoryPoint Of(string option, string text, KvClient client, CtlContext context)
    {
        if (VersionOf(text) is { } version) return new HistoryPoint(0, version);
        var now = client.ClusterTimeMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds((long)client.ClusterTimeMs) : context.Streams.Time.GetUtcNow();
        var timeMs = RestoreTime.Read(option, text, now, context);
        return timeMs <= now.AddSeconds(1).ToUnixTimeMilliseconds() ? new HistoryPoint(Math.Max(1, timeMs), null) : throw new UsageException(
            $"{option} is in the future, because it is {DocumentWriter.MomentText(now.ToUnixTimeMilliseconds())} now: check the date and the time zone");
    }

    public static KvException Refusal(string message, string advice = UseBackup) => new(KvError.InvalidRequest, message) { Advice = advice };

    public static KvException TooShort(ReadOnlySpan<byte> key, long completeMs) =>
        Refusal($"the history of '{KeyText.Display(key)}' reaches back only to {DocumentWriter.MomentText(completeMs)}");

    /// <summary>Returns the value of a change that has left a record.</summary>
    public static ReadOnlyMemory<byte> ValueOf(KeyHistory history, RecordedChange change) => change.Value ?? throw Refusal(
        $"the history has not kept the value that '{KeyText.Display(history.Key.Span)}' had then, "
        + (change.ValueBytes == 0 ? "because it has expired" : $"because of its size ({HumanText.Bytes((ulong)change.ValueBytes)})"),
        "use a backup: 'kvctl snapshot restore DIRECTORY --at TIME'");

    /// <summary>Returns the change whose record the key had here, or null if it had none.</summary>
    /// <exception cref="KvException">The history does not have this place.</exception>
    public RecordedChange? In(KeyHistory history)
    {
        if (Version is null) return TimeMs >= history.CompleteSinceMs ? history.At(TimeMs) : throw TooShort(history.Key.Span, history.CompleteSinceMs);
        var change = history.Changes.FirstOrDefault(one => one.Revision.VersionText == Version) ?? throw Refusal(
            $"the history of '{KeyText.Display(history.Key.Span)}' has no revision {Version}", "'kvctl history show KEY' lists its revisions");
        return change.Found ? change : null;
    }

    /// <summary>Reads the record that a key had here.</summary>
    public async Task<ReadResult> ReadAsync(KvClient client, byte[] key, CancellationToken cancellation)
    {
        var history = await (await client.HistoryReaderAsync(cancellation)).ReadAsync(key, TimeMs);
        var change = In(history);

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

    private static string? VersionOf(string text) =>
        WireRevision.TryParse(text, out var revision) ? revision.VersionText
        : WireRevision.TryParseVersion(text, out var term, out var index) ? $"{term}.{index}"
        : null;
}
