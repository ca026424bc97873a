using System.Collections.Immutable;

namespace KvStore.Core.Ring;

/// <summary>What decides a placement besides the members.</summary>
/// <param name="PreferredZones">The zones that should lead, the best one first.</param>
/// <param name="PartitionTeams">The team that should hold each partition. Empty if the cluster has no teams.</param>
internal sealed record Layout(ImmutableArray<string> PreferredZones, ImmutableArray<byte> PartitionTeams)
{
    public static Layout None { get; } = new([], []);

    /// <summary>The position of a zone among the preferred ones. All other zones share the last rank.</summary>
    public int RankOf(string zone) => PreferredZones.IndexOf(zone) is >= 0 and var rank ? rank : PreferredZones.Length;

    public bool Equals(Layout? other) =>
        other is not null && PreferredZones.SequenceEqual(other.PreferredZones) && PartitionTeams.SequenceEqual(other.PartitionTeams);

    public override int GetHashCode() => PreferredZones.Length + PartitionTeams.Length;
}
