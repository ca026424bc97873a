using KvStore.Tests.Chaos.Runs;

namespace KvStore.Tests.Chaos.Locks;

/// <summary>What happens to each holder.</summary>
internal enum HolderFault
{
    None,

    /// <summary>kill -9 of kvctl.</summary>
    Kill,

    /// <summary>SIGSTOP of kvctl alone. Its guard must still end the command in time.</summary>
    Hang,

    /// <summary>SIGSTOP of kvctl and its guard. That is the worst order in which a paused host can resume: only the command runs.</summary>
    Pause,
}

/// <summary>One fault of the sequence: first that of the holders, then those of the nodes.</summary>
internal sealed record LockFault(HolderFault Holders, params ChaosFault[] Nodes);

/// <summary>
/// Divides the rounds of the sequence <c>locks</c> into locks and faults. A round is one lock that goes through one fault. A fault has to outlast a lease,
/// so many independent locks go through each fault together.
/// </summary>
internal sealed class LockPlan(int rounds)
{
    /// <summary>The duration of a fault that outlasts every lease.</summary>
    public const int LongMs = (ContendedLock.TtlSeconds + 1) * 1_000;

    private const int ShortMs = 1_000;
    private const int MaxLocks = 25;

    /// <summary>The first faults of <see cref="Cycle"/> are a kill, a cut, a pause and a hung disk. Even a short run has these.</summary>
    private const int MinFaults = 4;

    public int Locks => Math.Min(DivideUp(rounds, MinFaults), MaxLocks);

    public IEnumerable<LockFault> Faults => Enumerable.Range(0, int.MaxValue).SelectMany(Cycle).Take(DivideUp(rounds, Locks));

    private static int DivideUp(int dividend, int divisor) => (dividend + divisor - 1) / divisor;

    /// <summary>Each cycle begins with another node.</summary>
    private static IEnumerable<LockFault> Cycle(int cycle)
    {
        var (node, next) = (cycle + 1, cycle + 2);
        return
        [
            new(HolderFault.Kill, Fault(ChaosFaultKind.KillPrimary, ShortMs)),
            new(HolderFault.None, Fault(ChaosFaultKind.Isolate, LongMs)),
            new(HolderFault.Pause),
            new(HolderFault.None, HungDisk(ChaosFault.WhoLeadsMost)),
            new(HolderFault.None, Fault(ChaosFaultKind.PausePrimary, LongMs)),
            new(HolderFault.Hang),
            new(HolderFault.None, Fault(ChaosFaultKind.IsolateAllFromPeers, LongMs)),
            new(HolderFault.Pause, Fault(ChaosFaultKind.KillPrimary, ShortMs)),
            new(HolderFault.None, HungDisk(node), HungDisk(next)),
            new(HolderFault.None, Fault(ChaosFaultKind.PowerCut, ShortMs)),
            new(HolderFault.None, Fault(ChaosFaultKind.IsolateFromPeers, LongMs)),
            new(HolderFault.None, Fault(ChaosFaultKind.KillTwo, LongMs)),
            new(HolderFault.None, Fault(ChaosFaultKind.KillPrimary, LongMs)),
        ];

        ChaosFault Fault(ChaosFaultKind kind, int durationMs) => new(kind, durationMs, node, 0);
    }

    private static ChaosFault HungDisk(int node) => new(ChaosFaultKind.SlowDisk, LongMs, node, 0, Amount: LongMs);
}
