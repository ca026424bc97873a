using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Finds risks in how the data is spread over partitions, zones and teams.</summary>
internal static class LayoutDiagnosis
{
    /// <summary>
    /// A smaller partition is never reported as dominant. It is copied in a moment, and such small sizes are imprecise.
    /// </summary>
    private const ulong MinDominantBytes = 32 << 20;

    /// <summary>A regrouping pays if it leaves no more than this share of the fatal pairs.</summary>
    private const double MaxPairsLeft = 2.0 / 3;

    public static IEnumerable<DoctorFinding> Of(ClusterHealth cluster) =>
        Dominant(cluster) is { } dominant ? [.. OfZones(cluster.Topology), dominant] : OfZones(cluster.Topology);

    public static IEnumerable<DoctorFinding> OfZones(TopologyReply topology)
    {
        if (Spread.UnlabelledOf(topology) is { } unlabelled) yield return new(unlabelled.What, unlabelled.Advice);
        if (Spread.UnpreferredOf(topology) is { } even) yield return new(even.What, even.Advice);
        if (Spread.FaultOf(topology) is { } fault) yield return new(fault.What, fault.Advice);
    }

    /// <summary>
    /// Asks the cluster for the plan of a regrouping, because only nodes can place replicas. Returns null if that would
    /// not pay, or if there is no plan: a token may not ask for one.
    /// </summary>
    /// <exception cref="KvException">The command was interrupted.</exception>
    public static async Task<DoctorFinding?> AskRegroupingAsync(
        KvClient client, TopologyReply topology, CancellationToken interrupted)
    {
        if (!MayRegroup(topology)) return null;
        try
        {
            var request = new ChangeRequest.Rearrange { Regroups = true, IsPlan = true };
            return OfRegrouping(topology, await client.Admin.ChangeAsync(request, cancellation: interrupted));
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            return null;
        }
    }

    /// <summary>A plan would include the copies of open operations, and of absent members that return.</summary>
    public static bool MayRegroup(TopologyReply topology) =>
        topology.Members.Count >= 2 * Limits.Replicas
        && topology.Members.All(member => member is { TakesReplicas: true, Liveness: Liveness.Up })
        && !topology.Operations.Any(operation => operation.IsOpen);

    /// <summary>Returns null if the regrouping would gain little.</summary>
    public static DoctorFinding? OfRegrouping(TopologyReply topology, ChangeReply plan)
    {
        if (plan.Topology is null) return null;
        var (now, then) = (Survival.Planned(topology).Pairs, Survival.Planned(plan.Topology).Pairs);
        var (fatalNow, fatalThen) = (now.All - now.Survived, then.All - then.Survived);
        if (fatalThen > MaxPairsLeft * fatalNow) return null;
        return new(
            $"The loss of {fatalNow} of {now.All} pairs of nodes would stop partitions, "
            + $"and after a regrouping only that of {fatalThen}",
            $"It copies {HumanText.Percent((double)plan.Replicas / plan.AllReplicas)} of the replicas, "
            + $"{HumanText.Bytes(plan.Bytes)}. Run 'sudo kvctl cluster rebalance --regroup'.");
    }

    /// <summary>Finds the partition with most of the data. That needs the sizes of all.</summary>
    private static DoctorFinding? Dominant(ClusterHealth cluster)
    {
        var count = cluster.Topology.PartitionCount;
        var sizes = cluster.Members.SelectMany(member => member.Status?.Sizes ?? [])
            .DistinctBy(size => size.Partition).ToList();
        if (sizes.Count < count) return null;
        var largest = sizes.MaxBy(size => size.Bytes);
        var share = largest.Bytes / sizes.Sum(size => (double)size.Bytes);
        if (largest.Bytes < MinDominantBytes || share <= 0.5) return null;

        // etcd's keys must share a partition, and on three nodes that wastes no disk.
        var isEtcd = largest.Partition == KeyPartition.Of(EtcdKeys.Prefix, count);
        if (isEtcd && cluster.Members.Count <= Limits.Replicas) return null;
        var names = new NodeNames(cluster.Topology).All(cluster.Topology.ReplicasOf(largest.Partition).ToArray());
        var cause = isEtcd
            ? "It holds all keys of etcd's clients."
            : "Keys with the same {tag} share a partition, so use more tags, or none.";
        return new(
            $"Partition {largest.Partition} has {HumanText.Percent(share)} of the data: "
            + $"{HumanText.Bytes(largest.Bytes)} on each of {Spoken.And(names)}",
            $"Further nodes cannot share its data or its load. {cause} 'kvctl du' shows the largest prefixes.");
    }
}
