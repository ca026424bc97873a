using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>The progress of an operation, according to the primaries of the partitions.</summary>
/// <param name="Operation">The operation as the topology records it.</param>
/// <param name="Done">The completed fraction, 0 to 1. Concurrent operations share what is left to copy.</param>
/// <param name="WaitsFor">What blocks the moves, each as a clause. Empty if nothing does.</param>
internal sealed record OperationProgress(ClusterOperation Operation, double Done, IReadOnlyList<string> WaitsFor)
{
    public static OperationProgress Of(ClusterOperation operation, ClusterHealth cluster)
    {
        if (!operation.IsOpen) return new OperationProgress(operation, operation.Result == OperationResult.Done ? 1 : 0, []);
        var reports = cluster.Members.Where(member => !member.IsMissing).Select(member => member.Status).OfType<StatusReply>().ToList();
        var moves = cluster.Moves.Values.ToList();

        // A member that does not have the topology yet cannot say what is left.
        var left = reports.Exists(report => report.TopologyVersion < operation.Id) ? operation.Replicas : moves.Sum(move => LeftOf(move, cluster.Topology));
        var done = operation.Replicas == 0 ? (moves.Count == 0 ? 1 : 0) : Math.Clamp(1 - (left / operation.Replicas), 0, 1);
        var reasons = BlockedReasons(moves, cluster).Concat(Absentees(operation, moves, cluster));
        return new OperationProgress(operation, done, [.. reasons.Concat(StaleHolders(operation, cluster)).Distinct()]);
    }

    /// <summary>Returns how many replicas of a partition are still to be transferred. A partial transfer counts as a fraction.</summary>
    private static double LeftOf(PartitionMove move, TopologyReply topology)
    {
        var missing = 0;
        foreach (var node in topology.ReplicasOf(move.Partition)) missing += move.Voters.Contains(node) ? 0 : 1;
        return missing * (move.Bytes == 0 ? 1 : 1 - Math.Min(1, (double)move.CopiedBytes / move.Bytes));
    }

    /// <summary>Names unreachable leaving nodes. Their replicas have moved, but they may have unreplicated fast writes.</summary>
    private static IEnumerable<string> Absentees(ClusterOperation operation, List<PartitionMove> moves, ClusterHealth cluster) => moves.Count > 0 ? []
        : cluster.Members
            .Where(member => member.Member.State == MemberState.Leaving && member.State is HealthState.Down or HealthState.CutOff)
            .Where(member => operation.IsAbout(member.Member.Node) && !IsGivenUp(member.Member.Node, cluster))
            .Select(member => $"{member.Member.Name} is {(member.State == HealthState.Down ? "down" : "cut off")}, "
                + $"and may have fast writes that the others lack (to stop waiting: {Remedy.Leave(member.Member.Name)})");

    /// <summary>Names a leaving node that stays a member, because a forced recovery could not use its data otherwise.</summary>
    private static IEnumerable<string> StaleHolders(ClusterOperation operation, ClusterHealth cluster) =>
        from health in cluster.Members
        let member = health.Member
        where member.State == MemberState.Leaving && operation.IsAbout(member.Node)
        where health.Status is { Replicas: 0, StaleReplicas: > 0 }
        select $"{member.Name} keeps stale replicas until its zone has current ones "
            + $"(to give them up, stop kvd there, and run {Remedy.Leave(member.Name)})";

    /// <summary>The primary of partition 0 ends operations, so its view decides whether the cluster waits.</summary>
    private static bool IsGivenUp(ushort node, ClusterHealth cluster) =>
        cluster.Members.Any(member =>
            member.Member.Node == cluster.PrimaryOf(0) && member.Status?.Peers.Any(view => view.Node == node && view.IsGivenUp) == true);

    private static IEnumerable<string> BlockedReasons(List<PartitionMove> moves, ClusterHealth cluster)
    {
        if (cluster.Topology.IsPaused) yield return "moves are paused (to continue: 'sudo kvctl op resume')";
        if (cluster.WithoutPrimary > 0) yield return $"{cluster.WithoutPrimary} partitions have no primary";
        foreach (var (blockedReason, node) in moves.Select(move => (move.Obstacle, move.WaitsFor)).Distinct())
        {
            var name = cluster.Topology.Members.FirstOrDefault(member => member.Node == node)?.Name ?? $"node {node}";
            var reason = blockedReason switch
            {
                MoveObstacle.NodeIsDown => $"{name} is down",
                MoveObstacle.VoterIsBehind => $"{name} is down or behind, and no other replica is removed until it has caught up",
                MoveObstacle.NodeIsFull => $"{name} has too little disk space",
                MoveObstacle.CopyFailed => $"snapshot transfers to {name} failed, and will be retried",
                _ => "",
            };
            if (reason.Length > 0) yield return reason;
        }
    }
}
