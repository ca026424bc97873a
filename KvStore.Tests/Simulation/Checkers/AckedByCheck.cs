using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>A write's acked_by names only nodes that had synced it.</summary>
internal sealed class AckedByCheck(AcknowledgedEntries acknowledged) : IHistoryCheck
{
    public string Name => "acked-by";

    /// <summary>A primary sends itself no acknowledgement, so its replica is asked when the answer arrives.</summary>
    public static bool NamesUnsyncedPrimary(SimCluster cluster, ObservedWrite write) =>
        write is { IsApplied: true, IsDetached: false } && write.AckedBy.Contains(write.Primary) && cluster.IsUp(write.Primary)
        && cluster[write.Primary].Replicas.FirstOrDefault(replica => replica.Id.Value == write.Partition)?.Raft is { Role: RaftRole.Leader } raft
        && raft.Term.Value == write.Version.Term && raft.Durable.Value < write.Version.Index;

    public IEnumerable<string> Check(ObservedHistory history)
    {
        foreach (var write in history.Writes.Where(w => w is { IsApplied: true, IsDetached: false }))
        {
            foreach (var node in write.AckedBy)
            {
                if (node != write.Primary && !acknowledged.HadTold(write.Partition, node, write.Version, write.CompletedNs))
                    yield return $"n{node} had not acknowledged it: {write}";
            }
        }
    }
}
