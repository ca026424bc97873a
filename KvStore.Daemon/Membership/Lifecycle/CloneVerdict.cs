using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Decides from the other members' reports whether a node on a cloned directory may take part in the cluster. It does no I/O.</summary>
internal abstract record CloneVerdict
{
    /// <summary>No member can have an acknowledged write that the vote of this node would override.</summary>
    public sealed record Admitted : CloneVerdict;

    /// <param name="Reason">A clause without the full stop.</param>
    public sealed record Waiting(string Reason) : CloneVerdict;

    /// <summary>A member knows that the original's WAL was durable beyond the end of the clone's.</summary>
    public sealed record Outdated(string Witness, Lsn Durable) : CloneVerdict;

    /// <summary>The member was removed from the cluster.</summary>
    public sealed record Removed : CloneVerdict;

    /// <param name="recovered">The last LSN in the log of the clone.</param>
    /// <param name="reports">The reports of the other members that have answered.</param>
    public static CloneVerdict Of(Topology topology, NodeId self, Lsn recovered, IReadOnlyList<StatusReply> reports)
    {
        var members = topology.Members.Where(member => member.Id != self && !member.IsVacant)
            .Select(member => (member.Name, Report: reports.FirstOrDefault(report => report.Node == member.Id.Value && report.ClusterId == topology.ClusterId)))
            .ToList();
        foreach (var (name, report) in members)
        {
            var view = report?.Peers.FirstOrDefault(peer => peer.Node == self.Value);
            if (view?.DurableLsn > recovered.Value) return new Outdated(name, new Lsn(view.DurableLsn));
            if (view is null && report is { Peers.Count: > 0 } && report.TopologyVersion > topology.Version) return new Removed();
        }

        // A member that has not opened its store, or is quarantined, reports no peers. It may be the only one with a write.
        if (Named(report => report is null) is { } silent) return new Waiting($"there is no answer from {silent}");
        if (Named(report => report!.Peers.Count == 0) is { } idle) return new Waiting($"no store is open on {idle}");

        // Two clones that were admitted together would be a majority. So they are admitted one by one, and each catches up from those before it.
        if (Named(report => report!.State == NodeState.Cloned && report.Node < self.Value) is { } first) return new Waiting($"the clones on {first} go first");
        return AreSettled(topology, [.. members.Select(member => member.Report!).Where(report => report.State != NodeState.Cloned)])
            ? new Admitted()
            : new Waiting("the other nodes are still electing primaries or catching up");

        string? Named(Func<StatusReply?, bool> applies) =>
            members.Where(member => applies(member.Report)).Select(member => member.Name).ToList() is { Count: > 0 } names ? Spoken.And(names) : null;
    }

    /// <summary>
    /// The members' watermarks of this node's WAL lag by up to two seconds, so the clone may still lack acknowledged writes. That does no harm when the others
    /// have elected their leaders without it, because such a leader has every committed entry.
    /// </summary>
    private static bool AreSettled(Topology topology, IReadOnlyList<StatusReply> running)
    {
        var nodes = running.ToDictionary(report => report.Node);
        if (running.Any(report => report.Peers.Any(peer => nodes.ContainsKey(peer.Node) && (!peer.IsHeard || peer.Behind > 0)))) return false;
        return topology.Partitions.All(partition => running.Any(report => report.LeaderOf(partition.Value) == report.Node)
            || topology.Wanted.NodesOf(partition).ToArray().Count(node => nodes.ContainsKey(node.Value)) * 2 < Topology.ReplicasPerPartition);
    }
}
