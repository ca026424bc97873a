using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Recovery;

/// <summary>
/// Runs `kvctl cluster recover`, which lets a cluster continue from its surviving replicas after the loss of a majority. This node asks every other member
/// what it has, makes a <see cref="ForcedRecoveryPlan"/>, and gives each its order. An interrupted run can be repeated, and repeats itself if a node has
/// only restarted.
/// </summary>
internal sealed class ForcedRecovery(NodeLifecycle lifecycle, string name, IPlatform platform, ILogger log) : IDisposable
{
    /// <summary>The number of times that a run begins again because the connection to a node broke.</summary>
    private const int MaxRepeats = 3;

    /// <summary>The number of surveys, one per second, that wait for that node to return.</summary>
    private const int SurveysAfterRestart = 30;

    /// <summary>A quarantined node reads its whole WAL before it answers, and applies it before it continues.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_mergeTimeout = TimeSpan.FromSeconds(10);

    private readonly ForcedRecoveryLock _lock = new(name);

    /// <exception cref="KvException">Nothing has changed, or the message names the nodes that have not done their part.</exception>
    public async Task<RecoverReply> RunAsync(RecoverRequest request)
    {
        using var held = request.IsPlan ? null : _lock.Take();
        var recovered = new SortedDictionary<ushort, RecoveredPartition>();
        KvException? broken = null;
        for (var repeats = 0; ; repeats++)
        {
            var (plan, survivors) = broken is null ? await PlanAsync(request.Lost) : await PlanAgainAsync(request.Lost, broken);
            foreach (var (partition, node, _, timeMs) in plan.Partitions)
                recovered[partition.Value] = new RecoveredPartition(partition.Value, plan.Topology.NameOf(node), timeMs);
            try
            {
                if (!request.IsPlan && plan.Partitions.Length > 0) await CarryOutAsync(plan, survivors, hasChanged: broken is not null);

                // A primary does not show its detached writes until they are merged. A client would read older values, and overwrite the newer ones.
                if (!request.IsPlan) await platform.WaitUntilAsync(() => lifecycle.Node is not { Counters.DetachedWrites: > 0 }, s_mergeTimeout);
                return new RecoverReply
                {
                    PartitionCount = (uint)plan.Topology.PartitionCount,
                    Partitions = [.. recovered.Values],
                    Vacant = [.. plan.Topology.Members.Where(member => member.IsVacant).Select(member => member.Name)],
                };
            }
            catch (KvException e) when (repeats < MaxRepeats && e.Code is KvError.Unreachable or KvError.ConnectionLost)
            {
                broken = e;
            }
        }
    }

    /// <summary>Answers the survey of the member that leads a forced recovery.</summary>
    /// <exception cref="KvException">That member does not know the cluster's secret.</exception>
    public Survivor Answer(ReadOnlySpan<byte> body)
    {
        var cluster = lifecycle.Cluster;
        MemberSignature.PayloadOf(cluster, PeerFrame.Survey, body);

        // The answer holds the newest secret, and a node that knows only the old one may be the reason for the rotation. Without a majority there is no choice.
        if (lifecycle.Node is { ReachesMajority: true } && !MemberSignature.IsNewest(cluster!, PeerFrame.Survey, body))
            throw new KvException(KvError.Unavailable, "the cluster is changing its key: ask again in a moment");
        _lock.RequireFree();
        return lifecycle.WhatIsLeft();
    }

    /// <summary>Carries out an order from the member that leads a forced recovery.</summary>
    /// <exception cref="KvException">That member does not know the cluster's secret, or the order failed.</exception>
    public async Task ObeyAsync(ReadOnlyMemory<byte> body)
    {
        var order = ForcedRecoveryOrder.TryDecode(MemberSignature.PayloadOf(lifecycle.Cluster, PeerFrame.ForceRecovery, body.Span))
            ?? throw Refusal("that is not an order, or one of a newer release");
        using (await _lock.WaitAsync()) lifecycle.ForceRecovery(order);
    }

    public void Dispose() => _lock.Dispose();

    private static KvException Refusal(string message) => new(KvError.InvalidRequest, message);

    private static Topology NewestOf(List<Survivor> survivors) => survivors.MaxBy(survivor => survivor.Topology.Version)!.Topology;

    /// <summary>Surveys all members again after the connection to one broke, because it may or may not have got its order.</summary>
    /// <exception cref="KvException">That member does not return.</exception>
    private async Task<(ForcedRecoveryPlan Plan, List<Survivor> Survivors)> PlanAgainAsync(IReadOnlyList<string> lost, KvException broken)
    {
        for (var left = SurveysAfterRestart; left > 0; left--)
        {
            await platform.DelayAsync(TimeSpan.FromSeconds(1), CancellationToken.None);
            try
            {
                return await PlanAsync(lost);
            }
            catch (KvException e)
            {
                log.LogInformation("forced recovery is waiting: {Reason}", e.Message);
            }
        }

        throw broken;
    }

    /// <exception cref="KvException">A member does not answer, or no partition needs a forced recovery.</exception>
    private async Task<(ForcedRecoveryPlan Plan, List<Survivor> Survivors)> PlanAsync(IReadOnlyList<string> lost)
    {
        var survivors = new List<Survivor> { lifecycle.WhatIsLeft() };
        var self = survivors[0].Name;
        if (lost.Contains(self)) throw Refusal($"{self} is this node itself, so it cannot be declared lost here: run the command on a member with intact data");
        var asked = new HashSet<string> { self };
        while (NewestOf(survivors).Members.FirstOrDefault(other => !other.IsVacant && !asked.Contains(other.Name)) is { } member)
        {
            asked.Add(member.Name);
            if (!await IsRunningAsync(member)) continue;
            if (lost.Contains(member.Name)) throw Refusal($"{member.Name} runs at {member.Address}, so it is not lost. If it is to go for good, stop it first");
            if (await AskAsync(member, PeerFrame.Survey, [], Survivor.Decode) is var survivor && survivor.Name == member.Name) survivors.Add(survivor);
        }

        try
        {
            return (ForcedRecoveryPlan.Make(survivors, lost, () => platform.RandomNumber() | 1, (ulong)platform.Clock.WallMs), survivors);
        }
        catch (ChangeRefusedException refused)
        {
            throw new KvException(refused.Code, refused.Message);
        }
    }

    /// <summary>Returns whether a node of this cluster answers at a member's address. An empty node may already run where a lost one was.</summary>
    /// <exception cref="KvException">That is unknown.</exception>
    private async Task<bool> IsRunningAsync(ClusterMember member)
    {
        try
        {
            var hello = new Hello { Name = BuildInfo.Version };
            var ack = await platform.Members.ProbeAsync(member.Address, hello, lifecycle.Cluster!.Credentials, CancellationToken.None);
            return ack.ClusterId == lifecycle.ClusterId;
        }
        catch (KvException e)
        {
            // A node is not lost just because it, or this host, has no connection slot.
            return e.Code != KvError.Overloaded ? false : throw new KvException(e.Code, $"cannot find out whether {member.Name} runs: {e.Message}");
        }
    }

    /// <summary>
    /// Gives the orders one by one, and last to the node that keeps the partition of the topology. Until then the topology cannot change, so no quarantined
    /// node can rejoin with an empty store while its data is needed.
    /// </summary>
    /// <param name="hasChanged">Whether some nodes may have done their part before.</param>
    /// <exception cref="KvException">A node has not done its part.</exception>
    private async Task CarryOutAsync(ForcedRecoveryPlan plan, List<Survivor> survivors, bool hasChanged)
    {
        var old = NewestOf(survivors);
        var orders = from survivor in survivors
                     let member = old.Members.First(known => known.Name == survivor.Name)
                     let order = plan.OrderFor(survivor, lifecycle.Cluster!.Secret)
                     orderby order.Kept.Any(kept => kept.Partition == new PartitionId(0)), order.Kept.Count()
                     select (member, order);
        foreach (var (member, order) in orders.ToList())
        {
            log.LogWarning("forced recovery: {Node} continues with {Count} partitions", member.Name, order.Kept.Count());
            try
            {
                if (member.Name == survivors[0].Name) lifecycle.ForceRecovery(order);
                else await AskAsync(member, PeerFrame.ForceRecovery, order.Encode(), _ => order);
            }
            catch (KvException e)
            {
                log.LogError("forced recovery has stopped at {Node}: {Reason}", member.Name, e.Message);

                // A node that cannot do its part says so, and is what it was before. After any other failure, its progress is unknown.
                var outcome = hasChanged || e.Code != KvError.Unavailable ? Outcome.Unknown : Outcome.NotApplied;
                throw new KvException(e.Code, e.Message, outcome) { Advice = e.Advice };
            }

            hasChanged = true;
        }
    }

    private Task<T> AskAsync<T>(ClusterMember member, PeerFrame type, byte[] payload, Func<ReadOnlySpan<byte>, T> decode) =>
        platform.Members.AskSignedAsync(member.Address, type, payload, decode, s_timeout, lifecycle.Cluster!, CancellationToken.None);
}
