using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>
/// Decides when the cluster rebuilds the replicas of members that stay down, when those get their shares back, and when they
/// are removed. These are pure functions.
/// </summary>
internal static class DeadNodePolicy
{
    /// <summary>
    /// One member in this many may be down with its replicas, and at least one. If more are, a network partition is the
    /// likelier cause, and new replicas would only add load.
    /// </summary>
    private const int OneAwayIn = 10;

    /// <summary>An absent member must be healthy for this long, or for the timeout if that is shorter.</summary>
    private const ulong ReturnAfterMs = 60_000;

    /// <summary>If a zone has no replicas and all its members are up, they return after this time.</summary>
    private const ulong ZoneReturnAfterMs = 5_000;

    /// <summary>A removal needs this much observed downtime, because the age of an absence jumps with the clocks.</summary>
    private const ulong ObservedBeforeRemovalMs = 24 * 3_600_000;

    /// <summary>The next change, or null.</summary>
    /// <param name="away">For each member that is down, the milliseconds since any member had a heartbeat from it.</param>
    /// <param name="timeoutMs">After this time, other nodes take over the replicas of a member. 0 = never.</param>
    public static ChangeRequest? Next(Topology topology, ClusterView view, IReadOnlyDictionary<NodeId, ulong> away, ulong timeoutMs)
    {
        foreach (var operation in topology.Operations.Where(operation => operation is { IsOpen: true, Kind: OperationKind.Retire }))
            if (topology.Find(new NodeId(operation.Node)) is { IsLeaving: true } back && !away.ContainsKey(back.Id))
                return new ChangeRequest.Cancel(operation.Id);
        if (topology.IsPaused) return null;
        if (Returning(topology, view, timeoutMs) is { Count: > 0 } returning) return new ChangeRequest.Return(returning);
        if (timeoutMs == 0) return null;
        var dead = Dead(topology, away);
        var due = dead.Where(member => WaitForRebuildMs(topology, member, view, away, timeoutMs) == 0)
            .Select(member => member.Name).ToList();
        if (due.Count > 0 && HasReceivers(topology, view) && SuspectedSplit(topology, dead) is null)
            return new ChangeRequest.Rebuild(due);

        // Remove a member that is absent for longer than tombstones are kept. Its fast writes can no longer be merged.
        var observedMs = Math.Max(timeoutMs, Math.Min(view.TombstoneMs, ObservedBeforeRemovalMs));
        var expired = topology.Members.FirstOrDefault(member => member is { Absence.IsAbsent: true, IsLeaving: false }
            && member.Absence.AgeMs(view.NowMs) >= view.TombstoneMs && away.GetValueOrDefault(member.Id) >= observedMs
            && !HasLastCopiesOfZone(topology, member));
        return expired is null ? null : new ChangeRequest.Retire(expired.Name);
    }

    /// <summary>Says what happens next to each member that is down or absent.</summary>
    internal static IEnumerable<RebuildNote> Notes(Topology topology, ClusterView view, IReadOnlyDictionary<NodeId, ulong> away, ulong timeoutMs)
    {
        var dead = Dead(topology, away);
        if (HasReceivers(topology, view))
        {
            var manual = topology.IsPaused ? $"'sudo kvctl op resume', and then {Command}" : Command;
            var obstacle = timeoutMs == 0 ? "dead_node_timeout is 0" : topology.IsPaused ? "moves are paused" : SuspectedSplit(topology, dead);
            foreach (var member in dead)
            {
                var when = After(WaitForRebuildMs(topology, member, view, away, timeoutMs));
                yield return new RebuildNote(member.Id.Value, obstacle is null
                    ? $"Other nodes take its replicas {when}. To begin at once: {Command}."
                    : $"No automatic rebuild begins, because {obstacle}. To move the replicas to the nodes that are up: {manual}.");
            }
        }

        foreach (var member in Absent(topology))
        {
            var waitMs = WaitForReturnMs(topology, member, view, timeoutMs);
            yield return new RebuildNote(member.Id.Value,
                topology.IsPaused ? "It takes its share back after 'sudo kvctl op resume'."
                : view.HealthyMs.GetValueOrDefault(member.Id) == 0 ? $"It takes its share back when it has been healthy for {Duration((ulong)waitMs)}."
                : $"It takes its share back {After((ulong)Math.Max(0, waitMs))}. To begin at once: 'sudo kvctl cluster rebalance'.");
        }
    }

    /// <summary>The command that moves the replicas of dead members to the live ones.</summary>
    internal const string Command = "'sudo kvctl cluster rebuild'";

    /// <summary>Whether too few nodes are up, a network partition is suspected, or the topology has no quorum.</summary>
    internal static bool IsOutage(Topology topology, IReadOnlyCollection<NodeId> down)
    {
        var takers = topology.Members.Where(member => member.TakesReplicas).ToLookup(member => down.Contains(member.Id));
        return takers[false].Count() < Topology.MinMembers || SuspectedSplit(topology, [.. takers[true]]) is not null
            || topology.ReplicasOf(new PartitionId(0)).ToArray().Count(down.Contains) > 1;
    }

    /// <summary>
    /// Whether no other node of its zone takes replicas, and fewer than three other zones do. Only an operator removes such
    /// a member, because a forced recovery cannot use the data of a removed node.
    /// </summary>
    private static bool HasLastCopiesOfZone(Topology topology, ClusterMember member)
    {
        var zones = topology.Members.Where(other => other.TakesReplicas && other != member)
            .Select(other => other.Zone).ToHashSet();
        return ZoneRules.Count(topology.Members) && !zones.Contains(member.Zone)
            && zones.Count < Topology.ReplicasPerPartition;
    }

    /// <summary>The members that are down, and whose replicas no change moves to others yet.</summary>
    private static List<ClusterMember> Dead(Topology topology, IReadOnlyDictionary<NodeId, ulong> away) =>
        [.. topology.Members.Where(member => member.TakesReplicas && away.ContainsKey(member.Id))];

    private static IEnumerable<ClusterMember> Absent(Topology topology) =>
        topology.Members.Where(member => member is { Absence.IsAbsent: true, IsLeaving: false });

    private static bool HasReceivers(Topology topology, ClusterView view) =>
        topology.Members.Count(member => member.TakesReplicas && view.IsUp(member.Id)) >= Topology.MinMembers;

    /// <summary>Says why the dead members may be the far side of a network partition, as a clause. Null if they probably are not.</summary>
    private static string? SuspectedSplit(Topology topology, List<ClusterMember> dead)
    {
        var zones = topology.Members.Where(member => member.TakesReplicas && member.Zone.Length > 0).GroupBy(member => member.Zone);
        if (zones.Any(zone => zone.Count() > 1 && zone.All(dead.Contains))) return "a whole zone is down, which may be a network partition";
        return dead.Count > Math.Max(1, topology.Members.Length / OneAwayIn) ? $"{dead.Count} nodes are down at once, which may be a network partition" : null;
    }

    /// <summary>
    /// Returns the time until a member's rebuild. If an operator cancels one, the timeout starts again.
    /// </summary>
    private static ulong WaitForRebuildMs(
        Topology topology, ClusterMember member, ClusterView view, IReadOnlyDictionary<NodeId, ulong> away, ulong timeoutMs)
    {
        // An end that lies in the future is from before the clocks were set back.
        var sinceChangeMs = topology.Operations.Where(operation => operation.IsAbout(member.Id.Value) && operation.EndedMs <= view.NowMs)
            .Select(operation => view.NowMs - operation.EndedMs).DefaultIfEmpty(ulong.MaxValue).Min();
        return timeoutMs - Math.Min(timeoutMs, Math.Min(away[member.Id], sinceChangeMs));
    }

    /// <summary>
    /// Returns the members whose wait is over. They wait once more for others that are nearly ready. Otherwise the first node
    /// of a zone would copy a replica of every partition, and then pass most of them on.
    /// </summary>
    private static List<string> Returning(Topology topology, ClusterView view, ulong timeoutMs)
    {
        var waits = Absent(topology).Where(member => view.IsUp(member.Id) && view.HealthyMs.GetValueOrDefault(member.Id) > 0)
            .Select(member => (member.Name, Ms: WaitForReturnMs(topology, member, view, timeoutMs))).ToList();
        var firstMs = (long)FirstReturnMs(timeoutMs);
        var mayWait = waits.Exists(wait => wait.Ms > 0 && wait.Ms <= firstMs) && waits.TrueForAll(wait => wait.Ms > -firstMs);
        return mayWait ? [] : [.. waits.Where(wait => wait.Ms <= 0).Select(wait => wait.Name)];
    }

    /// <summary>
    /// Returns the time until a member's return, which is negative if that is overdue. A member that flaps waits
    /// longer, unless fewer than three other nodes are up. The members of a zone without replicas wait only seconds,
    /// because the data lacks that zone's protection meanwhile.
    /// </summary>
    private static long WaitForReturnMs(Topology topology, ClusterMember member, ClusterView view, ulong timeoutMs)
    {
        var zone = topology.Members.Where(other => other.Zone == member.Zone && !other.IsLeaving).ToList();
        var restoresZone = ZoneRules.Count(topology.Members) && !zone.Exists(other => other.TakesReplicas);
        var waitMs = FirstReturnMs(timeoutMs);
        if (restoresZone && zone.TrueForAll(other => view.IsUp(other.Id))) waitMs = Math.Min(waitMs, ZoneReturnAfterMs);
        if (!restoresZone && HasReceivers(topology, view)) waitMs *= member.Absence.Backoff;
        return (long)waitMs - (long)view.HealthyMs.GetValueOrDefault(member.Id);
    }

    private static ulong FirstReturnMs(ulong timeoutMs) => timeoutMs == 0 ? ReturnAfterMs : Math.Min(timeoutMs, ReturnAfterMs);

    private static string After(ulong ms) => ms < 1000 ? "in a moment" : $"in {Duration(ms)}";

    private static string Duration(ulong ms) => SpokenDuration.Of(TimeSpan.FromSeconds(Math.Round(ms / 1000.0)));
}
