namespace KvStore.Tests.Simulation.Checkers;

/// <summary>Everything that one replica holds at the end, when all faults are healed and nothing is written any more.</summary>
/// <param name="Applied">The last entry that it has applied.</param>
/// <param name="Records">By key; tombstones and expired records included.</param>
internal sealed record ReplicaContent(ushort Partition, ushort Node, RecordVersion Applied, IReadOnlyDictionary<string, ReplicaRecord> Records)
{
    /// <summary>What the cluster keeps for itself, as text.</summary>
    public IReadOnlyDictionary<string, string> System { get; init; } = new Dictionary<string, string>();

    /// <summary>The time of its log, or 0 if it is unknown.</summary>
    public long TimeMs { get; init; }

    /// <summary>The journal of conflicts.</summary>
    public IReadOnlySet<LostWrite> Journal { get; init; } = new HashSet<LostWrite>();
}
