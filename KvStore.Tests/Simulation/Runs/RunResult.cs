using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Etcd;
using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>A violated guarantee.</summary>
/// <param name="Check">The name of the check that failed.</param>
internal readonly record struct Violation(string Check, string Text);

/// <summary>What came of a run.</summary>
/// <param name="FinalDraw">The next number of the world's random stream: two runs of a seed that took another way differ in it.</param>
/// <param name="StateHash">A hash of everything that the replicas held in the end and the clients saw.</param>
/// <param name="Writes">The number of writes by outcome.</param>
/// <param name="Batches">The number of applied batches of several writes.</param>
/// <param name="RefusedBatches">The number of such batches that a condition refused.</param>
/// <param name="FastBatches">The number of such batches that were acknowledged as fast writes.</param>
/// <param name="GetsOfMany">Gets of several keys, answered.</param>
/// <param name="LaterPages">The number of scan pages after a first page.</param>
/// <param name="CutFastWrites">Acknowledged, and cut by a new leader.</param>
/// <param name="Timeline">Faults and what the nodes logged.</param>
internal sealed record RunResult(
    Scenario Scenario, IReadOnlyList<Violation> Violations, ulong FinalDraw, ulong StateHash, ulong Steps, int Applied, int NotApplied, int Unknown,
    int Reads, int Batches, int RefusedBatches, int FastBatches, int GetsOfMany, int LaterPages, int CutFastWrites, IReadOnlyDictionary<FaultKind, int> Faults,
    IReadOnlyList<string> Timeline)
{
    /// <summary>The number of fragments of large frames that arrived.</summary>
    public long Fragments { get; init; }

    /// <summary>Fast writes that were taken without a primary.</summary>
    public int Detached { get; init; }

    /// <summary>Fast writes that had lost their place in the log and were merged, or lost against newer ones.</summary>
    public int Merged { get; init; }

    /// <inheritdoc cref="SeenHistory.ToldLater"/>
    public int ToldLater { get; init; }

    /// <summary>The number of merged writes that lost a conflict.</summary>
    public int Conflicts { get; init; }

    /// <summary>Whether the node with the scenario's slower disk has reported that condition.</summary>
    public bool ReportedSlowerDisk { get; init; }

    public CoordinationCounts Coordination { get; init; }

    public AgeCounts Age { get; init; }

    public FloodCounts Floods { get; init; }

    public EtcdCounts Etcd { get; init; }

    /// <summary>The operations of the topology, each as its kind and its result.</summary>
    public IReadOnlyCollection<string> Operations { get; init; } = [];

    public bool IsClean => Violations.Count == 0;

    /// <summary>The same each time a seed is run, in whatever process, or the seed is worth nothing.</summary>
    public string Fingerprint => $"seed {Scenario.Seed}: {Steps} events, final draw {FinalDraw:x16}, state {StateHash:x16}";
}
