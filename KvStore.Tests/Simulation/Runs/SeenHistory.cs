using KvStore.Tests.Simulation.Checkers;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>What the clients of a run have seen so far.</summary>
internal sealed class SeenHistory
{
    public List<ObservedWrite> Writes { get; } = [];

    public List<ObservedRead> Reads { get; } = [];

    public List<ObservedReadError> ReadErrors { get; } = [];

    public List<ObservedPage> Pages { get; } = [];

    public List<ClockTie> Ties { get; } = [];

    /// <summary>How many gets of several keys were answered.</summary>
    public int GetsOfMany { get; set; }

    /// <summary>How many writes had no verdict at first, and one when they were repeated.</summary>
    public int ToldLater { get; set; }

    /// <param name="replicas">What they hold in the end.</param>
    /// <param name="clockErrorMs">See <see cref="ObservedHistory.ClockErrorMs"/>.</param>
    /// <param name="dropsDead">See <see cref="ObservedHistory.DropsDead"/>.</param>
    /// <param name="starts">When each process of a node began; empty if that is unknown.</param>
    /// <param name="absences">See <see cref="ObservedHistory.Absences"/>.</param>
    public ObservedHistory With(
        IReadOnlyList<ReplicaContent> replicas, long? clockErrorMs, IReadOnlyList<(ushort Node, long AtNs)> starts, bool isFaultless = false,
        MergeChecker? merges = null, IEnumerable<ushort>? survivors = null, bool dropsDead = false, IReadOnlyList<Absence>? absences = null) => new()
        {
            DropsDead = dropsDead,
            Absences = absences ?? [],
            Merges = merges?.Merged,
            Survivors = (survivors ?? []).ToHashSet(),
            IsFaultless = isFaultless,
            Pages = Pages,
            Ties = Ties,
            Starts = starts,
            ClockErrorMs = clockErrorMs,
            Writes = Writes,
            Reads = Reads,
            ReadErrors = ReadErrors,
            Replicas = replicas,
        };
}
