using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>Chooses a restore point in a directory. It never falls back to an older one than was asked for.</summary>
/// <param name="at">The value of --at, or null.</param>
/// <param name="clock">Null if no cluster is there to correct this host's clock.</param>
internal sealed class RestorePointChoice(string directory, string? at, BackupClock? clock, CtlContext context)
{
    private const long MinuteMs = 60_000;

    private readonly DateTimeOffset _now = clock is null ? context.Streams.Time.GetUtcNow() : DateTimeOffset.FromUnixTimeMilliseconds(clock.NowMs);

    /// <summary>The time by which <see cref="Choose"/> has chosen, since the Unix epoch.</summary>
    public long AskedMs { get; private set; }

    /// <summary>Whether the directory has automatic backups, which move between hosts.</summary>
    public bool IsAutomatic => new SaverMark(directory, context.Streams.Time).Exists;

    private long NowMs => clock?.NowMs ?? context.Streams.Time.GetUtcNow().ToUnixTimeMilliseconds();

    private bool IsLatest => at?.Trim() is null or RestoreTime.Latest;

    /// <param name="needsTime">Whether --at is required if there are increments.</param>
    /// <param name="needsOneCluster">Whether the latest of several clusters is an error, and not only worth a warning.</param>
    /// <exception cref="UsageException">There is no such restore point.</exception>
    public (SnapshotChain Chain, ChainFile Point) Choose(bool needsTime, bool needsOneCluster)
    {
        var timeMs = AskedMs = ReadTime();
        var chains = SnapshotPath.ChainsIn(directory);
        var strays = StrayIncrement.In(directory, chains);
        if (strays.Length > 0) context.Say($"kvctl: {StrayIncrement.Describe(strays)}");
        if (at is null && needsTime && Array.Exists(chains, chain => chain.Increments.Count > 0))
            throw new UsageException(
                $"'{directory}' has increments, and the newest may contain a mistake: add --at TIME, or --at {RestoreTime.Latest}");
        var (chain, point) = Newest(chains, timeMs);
        CheckClock(Newest(chains, long.MaxValue).Point!, point, timeMs);
        if (chain is null || point is null)
            throw new UsageException($"'{directory}' has no restore point before {Moment(chains[0].Snapshot.TimeMs)}"
                + (IsAutomatic ? ": look on the other members, which may have saved until then" : ""));
        if (needsTime && strays.Any(stray => stray.Proper.TimeMs > point.TimeMs && stray.Proper.TimeMs <= timeMs))
            throw new UsageException(
                $"the restore point is in one of these increments: move them, or name {point.Path}");
        CheckDates(point, chain, chains, timeMs);

        // The missing file may be the one that was asked for.
        var next = chain.Increments.FirstOrDefault(file => file.Number > point.Number);
        if (point.TimeMs < timeMs && next?.Number > point.Number + 1)
            throw BrokenChain.Error(chain.Problem!, chain, point, context.Interrupted);

        // After a disaster, the timer of the new cluster may have saved an empty snapshot already.
        var other = SnapshotDirectory.NewestOfAnotherCluster(chain.SnapshotPath) is { } path ? new SnapshotChain(path).LastInOrder : null;
        var age = timeMs == point.TimeMs ? ""
            : $"{SpokenDuration.Of(TimeSpan.FromMilliseconds(timeMs - point.TimeMs))} {(IsLatest ? "ago" : "earlier")}, ";
        var choice = $"the {(IsLatest ? "newest " : "")}restore point is {Moment(point.TimeMs)}, {age}in {point.Path}"
            + (other is null ? "" : $", but the directory also has restore points of another cluster, up to {Moment(other.TimeMs)} in {other.Path}");
        if (other is not null && needsOneCluster && IsLatest)
            throw new UsageException($"{choice}. Name the file to restore, or its time with --at; 'kvctl snapshot list' shows both");
        if (!context.Settings.Json || at is not null) context.Say($"kvctl: {choice}");
        if (!IsLatest && point.TimeMs < timeMs) OfferNext(chains, timeMs);
        return (chain, point);
    }

    private static (SnapshotChain? Chain, ChainFile? Point) Newest(SnapshotChain[] chains, long timeMs) =>
        chains.Select(chain => (Chain: chain, Point: chain.At(timeMs))).MaxBy(found => found.Point?.TimeMs);

    private static string Moment(long timeMs) => DocumentWriter.MomentText(timeMs);

    private long ReadTime() => IsLatest ? _now.ToUnixTimeMilliseconds() : RestoreTime.Read("--at", at!, _now, context);

    /// <summary>A time in the future usually has the wrong zone, and would choose the restore point with the mistake.</summary>
    private void CheckClock(ChainFile newest, ChainFile? chosen, long timeMs)
    {
        var nowMs = NowMs;
        if (timeMs > Math.Max(nowMs, newest.TimeMs))
            throw new UsageException($"--at is in the future, because it is {Moment(nowMs)} now: check the date and the time zone");
        if (!IsLatest || newest.TimeMs <= nowMs) return;
        var problem = $"{newest.Path} is dated {Moment(newest.TimeMs)}, but this host's clock says {Moment(nowMs)}";
        var isSuperseded = chosen is not null && RestorePointDates.IsOlder(newest, chosen);
        if (at is not null && !isSuperseded)
            throw new UsageException($"{problem}: give --at a time from 'kvctl snapshot list'");
        context.Say($"kvctl: {problem}, so it is ignored");
    }

    /// <summary>
    /// Refuses a choice that a wrong clock makes ambiguous. The exact time of a restore point is never ambiguous.
    /// </summary>
    private void CheckDates(ChainFile point, SnapshotChain chain, SnapshotChain[] chains, long timeMs)
    {
        if (point.TimeMs == timeMs || timeMs > NowMs) return;
        if (RestorePointDates.RivalOf(point, chain, chains, timeMs, NowMs) is not { } rival) return;
        if (IsLatest && rival.TimeMs > timeMs) return; // CheckClock has reported it.
        throw new UsageException(
            $"a wrong clock has dated {point.Path} or {rival.Path}, so either may be the restore point of "
            + $"{Moment(timeMs)}. Compare them with 'kvctl snapshot export', and name the right file");
    }

    /// <summary>
    /// The timers save after second 0, so a whole minute chooses the restore point of the minute before.
    /// </summary>
    private void OfferNext(SnapshotChain[] chains, long timeMs)
    {
        if (timeMs % MinuteMs != 0) return;
        var begun = chains.Where(chain => chain.BeganMs < timeMs + MinuteMs).TakeLast(2);
        var nextMs = begun.Min(chain => chain.After(timeMs)?.TimeMs) ?? long.MaxValue;
        if (nextMs >= timeMs + MinuteMs) return;
        context.Say($"kvctl: a restore point is within that minute. If it is early enough, give --at {Moment(nextMs)}");
    }
}
