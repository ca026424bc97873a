using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Queries;

/// <summary>The progress of a scrub, as the primaries report it.</summary>
/// <param name="Partitions">The number of partitions to scrub.</param>
/// <param name="Equal">Partitions whose replicas are identical and intact.</param>
/// <param name="Replacing">Partitions in which a corrupt or diverged replica is being replaced.</param>
/// <param name="Incomplete">Partitions that wait, because a replica is unreachable or moving, or because they have no primary.</param>
/// <param name="WithoutMajority">Partitions whose replicas differ, with no majority that agrees.</param>
internal sealed record RepairProgress(int Partitions, int Equal, int Replacing, int Incomplete, IReadOnlyList<int> WithoutMajority)
{
    /// <summary>What the nodes have found and replaced so far.</summary>
    public IReadOnlyList<RepairFinding> Findings { get; init; } = [];

    public bool IsDone => Equal + WithoutMajority.Count == Partitions;

    /// <summary>The fraction done, from 0 to 1.</summary>
    public double Done => IsDone ? 1 : (double)(Equal + WithoutMajority.Count) / Partitions;

    /// <summary>Whether nothing more happens before a node returns or data has moved.</summary>
    public bool IsStuck => Incomplete > 0 && Equal + WithoutMajority.Count + Incomplete == Partitions;

    /// <param name="partitions">The partitions to scrub.</param>
    /// <param name="answers">The replies of the nodes that answered.</param>
    public static RepairProgress Of(IReadOnlyCollection<int> partitions, IEnumerable<RepairReply> answers)
    {
        var states = new Dictionary<int, RepairState>();
        foreach (var (partition, state) in answers.SelectMany(answer => answer.Partitions)) states[partition] = state;
        int Count(RepairState state) => partitions.Count(partition => states.GetValueOrDefault(partition) == state);
        return new RepairProgress(
            partitions.Count, Count(RepairState.Equal), Count(RepairState.Replacing), Count(RepairState.Incomplete) + Count(default),
            [.. partitions.Where(partition => states.GetValueOrDefault(partition) == RepairState.NoMajority).Order()]);
    }
}
