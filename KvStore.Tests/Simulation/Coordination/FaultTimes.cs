using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Says in which periods of a run the faults allow a promise about time.</summary>
/// <param name="startedMs">When the plan began.</param>
/// <param name="world">Has the skips since then, which the times of the plan do not count.</param>
internal sealed class FaultTimes(IReadOnlyList<Fault> faults, long startedMs, SimWorld? world = null)
{
    private const long NsPerMs = 1_000_000;

    /// <summary>A skip ends all timeouts at once, so elections may follow it.</summary>
    private const long AfterSkipMs = 2_000;

    /// <summary>Some faults wait up to 20 seconds for their occasion, and a node needs time to recover from a bad disk.</summary>
    private const long AftermathMs = 25_000;

    /// <summary>For a test that causes its own faults. It allows no promise about time.</summary>
    public static FaultTimes Unknown { get; } = new([new Fault(0, int.MaxValue, FaultKind.Split, 1)], 0);

    /// <summary>Whether, in a period, each node either works well or is plainly gone. Any number of nodes may be gone.</summary>
    public bool HasOnlyOutages(long fromMs, long untilMs) =>
        !IsNearSkip(fromMs, untilMs) && Within(fromMs, untilMs).All(fault => IsHarmless(fault) || IsOutage(fault));

    /// <summary>Whether at most one node is gone in a period, since before it, and all else works well.</summary>
    public bool IsCalm(long fromMs, long untilMs) => Within(fromMs, untilMs).Where(fault => !IsHarmless(fault)).ToList() switch
    {
        _ when IsNearSkip(fromMs, untilMs) => false,
        [] => true,
        [var only] => IsOutage(only) && only.Kind != FaultKind.PowerCutOfAll && startedMs + only.AtMs <= Lived(fromMs),
        _ => false,
    };

    /// <summary>Whether a period overlaps a skip, or the moments after it.</summary>
    public bool IsNearSkip(long fromMs, long untilMs) =>
        Skips.Any(skip => skip.FromMs <= untilMs && skip.UntilMs + AfterSkipMs >= fromMs);

    /// <summary>Returns the first moment from a given one on that was not skipped.</summary>
    public long NextLived(long atMs) =>
        Skips.Where(skip => skip.FromMs <= atMs).Select(skip => skip.UntilMs).Append(atMs).Max();

    private IEnumerable<(long FromMs, long UntilMs)> Skips =>
        (world?.Skips ?? []).Select(skip => (skip.AtNs / NsPerMs, (skip.AtNs + skip.ForNs) / NsPerMs));

    private long Lived(long atMs) =>
        atMs - Skips.Sum(skip => Math.Clamp(atMs, skip.FromMs, skip.UntilMs) - skip.FromMs);

    private static bool IsHarmless(Fault fault) =>
        fault.Kind is FaultKind.WallClock or FaultKind.Drift or FaultKind.Flush or FaultKind.Move or FaultKind.ChangeMembers or FaultKind.Repeat
            or FaultKind.Skip or FaultKind.SkipInWrite;

    private static bool IsOutage(Fault fault) =>
        fault.Kind is FaultKind.PowerCut or FaultKind.PowerCutOfAll or FaultKind.Kill or FaultKind.Leave or FaultKind.Pause or FaultKind.Isolate;

    private static long LastsMs(Fault fault) =>
        fault.Kind is FaultKind.BitRot or FaultKind.LogRot or FaultKind.ManifestRot or FaultKind.BeginRejoin ? int.MaxValue
        : fault.DurationMs + (IsOutage(fault) ? 1_000 : AftermathMs);

    private IEnumerable<Fault> Within(long fromMs, long untilMs) =>
        faults.Where(fault => startedMs + fault.AtMs <= Lived(untilMs)
            && startedMs + fault.AtMs + LastsMs(fault) >= Lived(fromMs));
}
