using System.Collections.Immutable;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>The last steps of the cluster time, oldest first. They say how far a recorded time can be trusted.</summary>
/// <remarks>
/// The jumps divide the past into periods, in each of which the clock ran evenly. If the later jumps do not cancel out,
/// either that period's clock or the present one is wrong. So a time of that period is known only as a range.
///
/// A node whose virtual machine was paused sees a jump that the others do not. So a jump counts when a second node
/// confirms it.
///
/// A jump in a downtime may be listed twice, or too large. So it begins no period, and only widens the ranges.
/// </remarks>
internal sealed class ClockJumps(ImmutableArray<ClockJump> all)
{
    public const int MaxCount = 16;

    /// <summary>The nodes notice a jump within this time of each other.</summary>
    private const long MarginMs = 1_000;

    private readonly ClockJump[] _confirmed = InOrder([.. all.Where(jump => jump is { Witness: 0, IsInDowntime: false })]);
    private readonly ClockJump[] _inDowntimes = [.. all.Where(jump => jump is { Witness: 0, IsInDowntime: true })];

    public static ClockJumps None { get; } = new([]);

    public ImmutableArray<ClockJump> All => all;

    /// <summary>The most by which a recorded time can be too early.</summary>
    public long MaxLagMs => LagOf(_confirmed) + LagOf(_inDowntimes);

    /// <summary>The last jump, if it has set the clock back.</summary>
    public ClockJump? LastSetback => _confirmed is [.., var last] && last.ToMs < last.FromMs ? last : null;

    /// <summary>Adds a report. Returns this list if the report says nothing new.</summary>
    public ClockJumps With(ClockJump report)
    {
        if (all.FirstOrDefault(report.Matches) is { } known)
        {
            var confirms = known.Witness != 0 && known.Witness != report.Witness;
            return confirms ? new(all.Replace(known, known with { Witness = 0 })) : this;
        }

        if (report.IsInferred && Explains(report.FromMs)) return this;
        var kept = all.Length < MaxCount ? all : all.Remove(all.FirstOrDefault(jump => jump.Witness != 0) ?? all[0]);
        return new(kept.Add(report));
    }

    /// <summary>Returns between which times the cluster's clock has shown a time. Both are equal if there is no doubt.</summary>
    /// <param name="nowMs">What the clock shows now.</param>
    public (long EarliestMs, long LatestMs) RangeOf(long shownMs, long nowMs)
    {
        var (earliestMs, latestMs) = RangeInPeriods(shownMs, nowMs);
        foreach (var jump in _inDowntimes)
        {
            if (earliestMs > jump.FromMs + MarginMs) continue;
            var stepMs = jump.ToMs - jump.FromMs;
            earliestMs = Math.Min(earliestMs, Math.Max(0, earliestMs + stepMs));
            latestMs = Math.Max(latestMs, Math.Min(latestMs + stepMs, LatestEndOf(jump, nowMs)));
        }

        return (earliestMs, latestMs);
    }

    /// <summary>Returns a time by which each entry with a log time had certainly been made.</summary>
    /// <remarks>While the clock is behind the log, the log time does not advance. So an entry may be later than it says.</remarks>
    public long LatestOfLogTime(long logMs, long nowMs)
    {
        var latestMs = Math.Max(logMs, RangeOf(logMs, nowMs).LatestMs);
        var period = new Period(EndMs: nowMs, LagMs: 0, IsLagKnown: true);
        for (var next = _confirmed.Length - 1; next >= 0; next--)
        {
            if (period.LagMs > ClockJump.ToleranceMs && logMs >= _confirmed[next].ToMs - MarginMs)
                latestMs = Math.Max(latestMs, Math.Min(Math.Min(logMs, period.EndMs) + period.LagMs, LimitOf(logMs, nowMs)));
            period = period.Before(_confirmed[next]);
        }

        foreach (var jump in _inDowntimes)
            latestMs = Math.Max(latestMs, Math.Min(logMs + jump.ToMs - jump.FromMs, LatestEndOf(jump, nowMs)));
        return latestMs;
    }

    /// <summary>A node may infer a jump just before the next one, whose report then overtakes its own.</summary>
    private static ClockJump[] InOrder(ClockJump[] jumps)
    {
        for (var i = 1; i < jumps.Length; i++)
        {
            var isLate = jumps[i].IsInferred && !jumps[i - 1].IsInferred
                && jumps[i - 1].FromMs - jumps[i].ToMs is >= -MarginMs and <= ClockJump.ToleranceMs;
            if (isLate) (jumps[i - 1], jumps[i]) = (jumps[i], jumps[i - 1]);
        }

        return jumps;
    }

    private static long LagOf(ClockJump[] jumps) => jumps.Sum(jump => Math.Max(0, jump.ToMs - jump.FromMs));

    /// <summary>The lag may include the correction of a boot at 1970, which would put the end decades ahead.</summary>
    private long LatestEndOf(ClockJump downtime, long nowMs) =>
        Math.Min(downtime.ToMs + LagOf(_confirmed), LimitOf(downtime.ToMs, nowMs));

    private (long EarliestMs, long LatestMs) RangeInPeriods(long shownMs, long nowMs)
    {
        var (earliestMs, latestMs) = (long.MaxValue, long.MinValue);
        var period = new Period(EndMs: nowMs, LagMs: 0, IsLagKnown: true);
        for (var next = _confirmed.Length; next >= 0; next--)
        {
            var begin = next > 0 ? _confirmed[next - 1] : null;
            if (shownMs >= (begin?.ToMs ?? 0) - MarginMs && shownMs <= period.EndMs + MarginMs)
            {
                // The jumps before the oldest one may have been dropped, also for a report that is still unconfirmed.
                var isForgotten = begin is null && all.Length == MaxCount && _confirmed.Length + _inDowntimes.Length >= MaxCount - 1;
                var range = isForgotten ? (0, period.EndMs + period.LagMs) : period.RangeOf(shownMs);
                (earliestMs, latestMs) = (Math.Min(earliestMs, range.Item1), Math.Max(latestMs, range.Item2));
            }

            if (begin is not null) period = period.Before(begin);
        }

        // A time in the future, or one that the clock has skipped, comes from a jump that is not listed.
        if (earliestMs > latestMs) return (0, Math.Min(nowMs, LimitOf(shownMs, nowMs)));
        return (earliestMs, Math.Max(earliestMs, Math.Min(latestMs, LimitOf(shownMs, nowMs))));
    }

    /// <summary>
    /// Returns the latest moment at which the clock can have shown a time. A time that the present period lacks was shown before
    /// the last jump. Without this limit, a setback that is missing from the list would cast doubt on all later times.
    /// </summary>
    private long LimitOf(long shownMs, long nowMs) =>
        _confirmed is [.., var last] && last.ToMs <= nowMs + MarginMs ? Math.Max(shownMs, last.ToMs + MarginMs) : long.MaxValue;

    /// <summary>Whether the clock has shown a time, and was then set back.</summary>
    private bool Explains(long logMs) => all.Any(jump =>
        !jump.IsInDowntime && jump.ToMs < jump.FromMs && logMs <= jump.FromMs + ClockJump.ToleranceMs);

    /// <param name="EndMs">Its end, on its own clock.</param>
    /// <param name="LagMs">How far its clock was behind the present one.</param>
    private readonly record struct Period(long EndMs, long LagMs, bool IsLagKnown)
    {
        public Period Before(ClockJump begin) =>
            new(begin.FromMs, LagMs + begin.ToMs - begin.FromMs, IsLagKnown && !begin.IsInferred);

        public (long, long) RangeOf(long shownMs)
        {
            if (Math.Abs(LagMs) <= ClockJump.ToleranceMs) return (shownMs, shownMs);
            if (LagMs > 0) return (shownMs, shownMs + LagMs);
            var endMs = Math.Max(EndMs, shownMs) + LagMs;
            var earliestMs = shownMs > endMs && !IsLagKnown ? 0 : Math.Max(0, shownMs + LagMs);
            return (earliestMs, Math.Max(earliestMs, Math.Min(shownMs, endMs)));
        }
    }
}
