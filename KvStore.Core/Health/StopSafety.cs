using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>What would happen if some nodes stopped now.</summary>
/// <param name="PartitionCount">The number of all partitions.</param>
/// <param name="WithoutMajority">How many would refuse strong writes, as far as is known.</param>
/// <param name="WithoutReplica">How many of them could not be read at all.</param>
/// <param name="Reasons">What is missing already, each as a clause: other nodes, and primaries.</param>
internal sealed record StopSafety(int PartitionCount, int WithoutMajority, int WithoutReplica, IReadOnlyList<string> Reasons)
{
    /// <summary>What would or might be lost with the data of these nodes, each as a clause. Null if only their processes stop.</summary>
    public IReadOnlyList<string>? Unsaved { get; private init; }

    public bool IsSafe => WithoutMajority == 0 && Unsaved is null or [];

    /// <summary>Like <see cref="Of"/>, but the nodes' data is deleted too. Only a node itself knows whether it has unreplicated writes.</summary>
    public static StopSafety WithoutData(ClusterHealth cluster, IReadOnlyCollection<ushort> emptied) => Of(cluster, emptied) with
    {
        Unsaved = [.. cluster.Members.Where(member => emptied.Contains(member.Member.Node))
            .Select(member => Mistaken(member.Member, cluster.Topology) ?? UnsavedOn(member, cluster.ApartFrom(member.Member.Node))
                ?? StaleOn(member, cluster)).OfType<string>()],
    };

    /// <summary>Like <see cref="Of"/>, for an operator, whose stop may race with the automatic restart of another node.</summary>
    public static StopSafety ByHand(ClusterHealth cluster, IReadOnlyCollection<ushort> stopping) =>
        cluster.Members.FirstOrDefault(member => !stopping.Contains(member.Member.Node) && RestartTurn.IsOf(member.Member.Node, cluster)) is { } next
            ? Of(cluster, stopping) with { Unsaved = [$"{next.Member.Name} is about to restart automatically after an upgrade: retry in a moment"] }
            : Of(cluster, stopping);

    public static StopSafety Of(ClusterHealth cluster, IReadOnlyCollection<ushort> stopping)
    {
        var missing = cluster.Members.Where(member => !stopping.Contains(member.Member.Node) && member.Findings.Any(CannotStepIn)).ToList();
        var gone = missing.Select(member => member.Member.Node).Concat(stopping).ToHashSet();
        var (withoutMajority, withoutReplica) = (0, 0);
        var hindered = new HashSet<ushort>();
        for (var partition = 0; partition < cluster.Topology.PartitionCount; partition++)
        {
            if (cluster.IsLost(partition, gone)) withoutReplica++;
            var isKnown = cluster.KnowsVotersOf(partition);
            if (isKnown && cluster.TakesWrites(partition, gone)) continue;
            withoutMajority++;
            if (isKnown && cluster.KeepsMajority(partition, gone)) hindered.UnionWith(cluster.VotersOf(partition).SelectMany(half => half).Except(gone));
        }

        var reasons = missing.Where(member => !member.IsReleased)
            .Select(member => $"{member.Member.Name} {member.Findings.First(CannotStepIn).What}").ToList();
        reasons.AddRange(cluster.Members.Where(member => hindered.Contains(member.Member.Node))
            .SelectMany(member => member.Findings.Where(Hinders).Select(finding => $"{member.Member.Name} {finding.What}")));
        if (cluster.CountsFormerMembers) reasons.Add("the replicas of a removed node are still being rebuilt");
        if (cluster.WithoutPrimary > 0)
            reasons.Add($"{cluster.WithoutPrimary} {(cluster.WithoutPrimary == 1 ? "partition has" : "partitions have")} no primary at the moment");
        var silent = Enumerable.Range(0, cluster.Topology.PartitionCount)
            .Where(partition => !cluster.KnowsVotersOf(partition)).Select(cluster.PrimaryOf).ToHashSet();
        reasons.AddRange(cluster.Members.Except(missing).Where(member => silent.Contains(member.Member.Node))
            .Select(member => $"{member.Member.Name} has not reported the voters of its partitions"));
        return new StopSafety(cluster.Topology.PartitionCount, withoutMajority, withoutReplica, reasons);
    }

    /// <summary>A replacement takes over the old node's name. An operator who asks on the old host means the old node, and would delete its data.</summary>
    private static string? Mistaken(TopologyMember asked, TopologyReply topology) =>
        topology.Operations.FirstOrDefault(operation => operation.IsOpen && operation.Successor == asked.Node) is { } open
        && open.Name == asked.Name && topology.Members.FirstOrDefault(member => member.Node == open.Node) is { } old
            ? $"{asked.Name} is the new node, and the one that it replaces is called {old.Name} now" : null;

    private static string? StaleOn(MemberHealth member, ClusterHealth cluster) =>
        member.Status?.StaleReplicas > 0 && cluster.ZoneGaps.Any(gap => gap.Zone == member.Member.Zone)
            ? $"{member.Member.Name} has stale replicas that may be the only copies in its zone"
            : null;

    /// <summary>
    /// A healthy primary always has fast writes in flight to its followers, so these are no reason to keep its data. If its connection is broken, they do not
    /// arrive, and it may accept more at any time.
    /// </summary>
    private static string? UnsavedOn(MemberHealth member, IReadOnlyList<string> apart) =>
        member.Status is not { State: NodeState.Up } status || status.Node != member.Member.Node
            ? $"{member.Member.Name} may have fast writes that no other node has, and must be up to report them"
        : status.DetachedWrites > 0 ? $"{member.Member.Name} has fast writes that no other node has yet"
        : member.Member.IsAbsent && status.Replicas > 0
            ? $"{member.Member.Name} may have fast writes that no other node has, until it has closed its old replicas"
        : apart.Count > 0 ? $"{member.Member.Name} may have fast writes that no other node has, because its connection to {Spoken.And(apart)} is broken"
        : null;

    /// <summary>
    /// A node that is starting, lagging, stopping or being rebuilt cannot make up the quorum for one that stops. Nor can one whose disk is full, because its
    /// WAL has space for a few more seconds only. A slow disk may be hung, and a node that does not answer may have just exited.
    /// </summary>
    internal static bool CannotStepIn(Finding finding) => finding == MemberHealth.SlowDisk
        || finding.State is HealthState.Starting or HealthState.CatchingUp or HealthState.Damaged or HealthState.Full or HealthState.Stopping
            or >= HealthState.Silent;

    /// <summary>The node has its data, but may not be able to lead, or to follow.</summary>
    private static bool Hinders(Finding finding) => finding.State is HealthState.Outdated or HealthState.LinkCut;
}
