using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>Decides how the cluster replaces the replicas of members that stay down. These are pure functions.</summary>
public static class DeadNodePolicy
{
    /// <summary>
    /// One member in this many may be down, and at least one. If more are, a network partition is the likelier cause, and new replicas would only add load.
    /// </summary>
    private const int OneAwayIn = 10;

    /// <summary>The next change, or null.</summary>
    /// <param name="away">For each member that is down, the milliseconds since any member had a heartbeat from it.</param>
    /// <param name="timeoutMs">After this time, other nodes take over the replicas of a member. 0 = never.</param>
    public static ChangeRequest? Next(Topology topology, ClusterView view, IReadOnlyDictionary<NodeId, ulong> away, ulong timeoutMs)
    {
        foreach (var operation in topology.Operations)
            if (operation is { IsOpen: true, Kind: OperationKind.Retire } && !away.ContainsKey(new NodeId(operation.Node)))
                return new ChangeRequest.Cancel(operation.Id);
        if (timeoutMs == 0 || topology.IsPaused || away.Count > Math.Max(1, topology.Members.Length / OneAwayIn)) return null;
        if (topology.Members.Count(member => member.TakesReplicas && view.IsUp(member.Id)) < Topology.MinMembers) return null;
        var gone = topology.Members.FirstOrDefault(member =>
            member.TakesReplicas && away.TryGetValue(member.Id, out var ms)
                && Math.Min(ms, view.NowMs - Math.Min(view.NowMs, LastChangeMs(topology, member))) >= timeoutMs);
        return gone is null ? null : new ChangeRequest.Retire(gone.Name);
    }

    /// <summary>An operator who cancels the repair has as much time again.</summary>
    private static ulong LastChangeMs(Topology topology, ClusterMember member) =>
        topology.Operations.Where(operation => operation.IsAbout(member.Id.Value)).Select(operation => operation.EndedMs).DefaultIfEmpty().Max();
}
