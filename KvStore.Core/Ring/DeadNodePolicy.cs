using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>Decides what the cluster does by itself about members that stay away. Pure functions.</summary>
public static class DeadNodePolicy
{
    /// <summary>One member in so many may be away, and at least one. If more are, the network is the likelier reason, and copies would only add load.</summary>
    private const int OneAwayIn = 10;

    /// <summary>The next change, or null.</summary>
    /// <param name="away">For how many milliseconds nobody has heard the members that are away.</param>
    /// <param name="timeoutMs">After this time, others take the places of a member. 0 = never.</param>
    public static ChangeRequest? Next(Topology topology, ClusterView sight, IReadOnlyDictionary<NodeId, ulong> away, ulong timeoutMs)
    {
        foreach (var operation in topology.Operations)
            if (operation is { IsOpen: true, Kind: OperationKind.Retire } && !away.ContainsKey(new NodeId(operation.Node))) return new ChangeRequest.Cancel(operation.Id);
        if (timeoutMs == 0 || topology.IsPaused || away.Count > Math.Max(1, topology.Members.Length / OneAwayIn)) return null;
        if (topology.Members.Count(member => member.TakesReplicas && sight.IsUp(member.Id)) < Topology.MinMembers) return null;
        var gone = topology.Members.FirstOrDefault(member =>
            member.TakesReplicas && away.TryGetValue(member.Id, out var ms) && Math.Min(ms, sight.NowMs - Math.Min(sight.NowMs, LastChangeMs(topology, member))) >= timeoutMs);
        return gone is null ? null : new ChangeRequest.Retire(gone.Name);
    }

    /// <summary>An operator who cancels the repair has as much time again.</summary>
    private static ulong LastChangeMs(Topology topology, ClusterMember member) =>
        topology.Operations.Where(operation => operation.IsAbout(member.Id.Value)).Select(operation => operation.EndedMs).DefaultIfEmpty().Max();
}
