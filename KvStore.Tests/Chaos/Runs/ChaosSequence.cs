namespace KvStore.Tests.Chaos.Runs;

/// <summary>Faults in a fixed order, in one round or more.</summary>
/// <param name="Name">The name on the command line.</param>
/// <param name="Partitions">The number of partitions of the cluster, which begins with three nodes.</param>
/// <param name="Rounds">How many, unless the command line gives another number.</param>
/// <param name="Round">The faults of a round, by its number from 0 and by how many seconds a split lasts.</param>
internal sealed record ChaosSequence(string Name, int Partitions, int Rounds, Func<int, int, IEnumerable<ChaosFault[]>> Round)
{
    private const int DownMs = 1_000;

    private static readonly ChaosFaultKind[] s_members =
        [ChaosFaultKind.Join, ChaosFaultKind.Join, ChaosFaultKind.Leave, ChaosFaultKind.Leave, ChaosFaultKind.ReplaceDead];
    private static readonly ChaosFaultKind[] s_changes = [ChaosFaultKind.Join, ChaosFaultKind.Rebalance, ChaosFaultKind.Replace, ChaosFaultKind.Leave];
    private static readonly ChaosFaultKind[] s_victims =
        [ChaosFaultKind.KillSource, ChaosFaultKind.KillTarget, ChaosFaultKind.KillMover, ChaosFaultKind.KillSteward];

    /// <summary>How much of a change is done when a node is killed, in permille.</summary>
    private static readonly int[] s_moments = [0, 250, 500, 750, 950];

    /// <summary>For how long a primary takes fast writes that no other node receives, before it is killed: as primary, and then without one.</summary>
    private static readonly int[] s_aloneMs = [700, 5_000];

    /// <summary>Its faults also hit the holders of locks, so <see cref="Chaos.Locks.LockPlan"/> has them.</summary>
    public static ChaosSequence Locks { get; } = new("locks", 16, 1_000, (_, _) => []);

    public static IReadOnlyList<ChaosSequence> All { get; } =
    [
        // From three nodes to five and back. Then one of three is replaced.
        new("members", 256, 1, (_, _) => s_members.Select(kind => (ChaosFault[])[Change(kind)])),
        new("interrupted-moves", 64, s_victims.Length * s_moments.Length, (round, _) => Interrupted(round)),
        new("splits", 16, 1, (_, seconds) => Splits(seconds * 1_000)) { IsOfSplits = true },
        new("restarts", 16, 10, (round, _) => Restarts(s_aloneMs[round % s_aloneMs.Length])),
        new("hung-disks", 16, 10, (_, _) => [PowerCutInHang()]),
        Locks,
    ];

    /// <summary>Its faults last as long as the command says. Soon after each one, all replicas must have everything.</summary>
    public bool IsOfSplits { get; init; }

    /// <summary>
    /// Each kind of change, with another victim and at another moment in each round. As there are four victims and five moments, twenty rounds have all pairs.
    /// </summary>
    private static IEnumerable<ChaosFault[]> Interrupted(int round) =>
        from i in Enumerable.Range(0, s_changes.Length)
        let strike = new ChaosFault(s_victims[(round + i) % s_victims.Length], DownMs, 1, 2, s_moments[(round + i) % s_moments.Length])
        select (ChaosFault[])[Change(s_changes[i]), strike];

    /// <summary>One node and two, then each alone.</summary>
    private static IEnumerable<ChaosFault[]> Splits(int durationMs) =>
        [[Fault(ChaosFaultKind.IsolateFromPeers, durationMs)], [Fault(ChaosFaultKind.IsolateAllFromPeers, durationMs)]];

    private static IEnumerable<ChaosFault[]> Restarts(int aloneMs) =>
    [
        [Fault(ChaosFaultKind.Restart, 0)],
        [Fault(ChaosFaultKind.KillPrimary, DownMs)],
        [Fault(ChaosFaultKind.IsolateFromPeers, aloneMs + DownMs), Fault(ChaosFaultKind.Kill, DownMs) with { Amount = aloneMs }],
        [Fault(ChaosFaultKind.KillAll, DownMs)],
        [Fault(ChaosFaultKind.PowerCut, DownMs)],
    ];

    /// <summary>The power fails while a primary answers from its followers' disks, shortly before it would hand over.</summary>
    private static ChaosFault[] PowerCutInHang() =>
        [Fault(ChaosFaultKind.SlowDisk, DownMs) with { Amount = DownMs }, Fault(ChaosFaultKind.PowerCut, DownMs) with { Amount = 450 }];

    /// <summary>If it hits one node, that is the one that leads most.</summary>
    private static ChaosFault Fault(ChaosFaultKind kind, int durationMs) => new(kind, durationMs, ChaosFault.WhoLeadsMost, 1);

    /// <summary>Returns a membership change of the newest member.</summary>
    private static ChaosFault Change(ChaosFaultKind kind) => new(kind, 0, ChaosFault.Newest, 1);
}
