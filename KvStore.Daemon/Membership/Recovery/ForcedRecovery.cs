using System.Diagnostics;
using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Recovery;

/// <summary>
/// Lets the cluster go on from what is left of it, when an operator says what is lost: asks every other member what it has, decides, and tells each
/// what to do. An interrupted rescue is repeated: by itself if a node was only restarted.
/// </summary>
internal sealed class ForcedRecovery(NodeLifecycle lifecycle, string name, IClock clock, PeerTimeouts timeouts, ILogger log) : IDisposable
{
    /// <summary>How often a rescue begins again because a node broke off.</summary>
    private const int MaxRepeats = 3;

    /// <summary>How often all are asked again, once a second, until that node is back.</summary>
    private const int QuestionsAfterRestart = 30;

    /// <summary>A node that stands still reads its whole log before it answers, and applies it before it goes on.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_timeoutForMerges = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_lookEvery = TimeSpan.FromMilliseconds(50);

    private readonly ForcedRecoveryLock _turn = new(name);

    /// <exception cref="KvException">Nothing has changed, or some nodes have not done their part: then the message names them.</exception>
    public async Task<RecoverReply> RunAsync(RecoverRequest request)
    {
        using var turn = request.IsPlan ? null : _turn.Take();
        var recovered = new SortedDictionary<ushort, RecoveredPartition>();
        KvException? broken = null;
        for (var repeats = 0; ; repeats++)
        {
            var (plan, survivors) = broken is null ? await PlanAsync(request.Lost) : await PlanAgainAsync(request.Lost, broken);
            foreach (var partition in plan.Partitions) recovered[partition.Partition.Value] = new RecoveredPartition(partition.Partition.Value, plan.Topology.NameOf(partition.Node), partition.TimeMs);
            try
            {
                if (!request.IsPlan && plan.Partitions.Length > 0) await CarryOutAsync(plan, survivors, hasChanged: broken is not null);
                if (!request.IsPlan) await AwaitMergesAsync();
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

    /// <summary>Another member asks.</summary>
    /// <exception cref="KvException">It does not know the cluster's secret.</exception>
    public Survivor Answer(ReadOnlySpan<byte> body)
    {
        var cluster = lifecycle.Cluster;
        MemberSignature.PayloadOf(cluster, PeerFrame.Survey, body);

        // The answer holds the newest secret. Whoever knows only the old one may be the reason for the change. A cluster that has to be rescued has no choice.
        if (lifecycle.Node is { ReachesMajority: true } && !MemberSignature.IsNewest(cluster!, PeerFrame.Survey, body)) throw new KvException(KvError.Unavailable, "the cluster is changing its key: ask again in a moment");
        _turn.RequireFree();
        return lifecycle.WhatIsLeft();
    }

    /// <inheritdoc cref="Answer"/>
    public async Task ObeyAsync(ReadOnlyMemory<byte> body)
    {
        var order = ForcedRecoveryOrder.TryDecode(MemberSignature.PayloadOf(lifecycle.Cluster, PeerFrame.ForceRecovery, body.Span)) ?? throw Refusal("that is not an order, or one of a newer release");
        using (await _turn.WaitAsync()) lifecycle.ForceRecovery(order);
    }

    public void Dispose() => _turn.Dispose();

    /// <summary>
    /// As a primary, this node does not show the fast writes that it took alone until they are merged. Whoever goes on after the command would read older
    /// values, and write over the newer ones.
    /// </summary>
    private async Task AwaitMergesAsync()
    {
        var began = Stopwatch.GetTimestamp();
        while (lifecycle.Node is { Counters.DetachedWrites: > 0 } && Stopwatch.GetElapsedTime(began) < s_timeoutForMerges) await Task.Delay(s_lookEvery);
    }

    /// <summary>After a node broke off. It may have had its order or not, so all are asked again.</summary>
    /// <exception cref="KvException">It does not come back.</exception>
    private async Task<(ForcedRecoveryPlan Plan, List<Survivor> Survivors)> PlanAgainAsync(IReadOnlyList<string> lost, KvException broken)
    {
        for (var left = QuestionsAfterRestart; left > 0; left--)
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            try
            {
                return await PlanAsync(lost);
            }
            catch (KvException e)
            {
                log.LogInformation("the rescue waits: {Reason}", e.Message);
            }
        }

        throw broken;
    }

    /// <exception cref="KvException">A member does not answer, or nothing has to be rescued.</exception>
    private async Task<(ForcedRecoveryPlan Plan, List<Survivor> Survivors)> PlanAsync(IReadOnlyList<string> lost)
    {
        var survivors = new List<Survivor> { lifecycle.WhatIsLeft() };
        if (lost.Contains(survivors[0].Name)) throw Refusal($"{survivors[0].Name} is this node itself, and would go on alone: type the command on a member whose data is not lost");
        for (var asked = new HashSet<string> { survivors[0].Name }; Next(survivors, asked) is { } member;)
        {
            asked.Add(member.Name);
            var isThere = await IsThereAsync(member);
            if (isThere && lost.Contains(member.Name))
                throw Refusal($"{member.Name} runs at {member.Address}, so it is not lost. If it is to go for good, stop it first");
            if (isThere && await AskAsync(member, PeerFrame.Survey, [], Survivor.Decode) is var survivor && survivor.Name == member.Name) survivors.Add(survivor);
        }

        return (Plan(survivors, lost), survivors);
    }

    private static ClusterMember? Next(List<Survivor> survivors, HashSet<string> asked) =>
        survivors.MaxBy(survivor => survivor.Topology.Version)!.Topology.Members.FirstOrDefault(member => !member.IsVacant && !asked.Contains(member.Name));

    /// <summary>Whether a node of this cluster answers. An empty one may run already where a lost one was.</summary>
    /// <exception cref="KvException">That is not known.</exception>
    private async Task<bool> IsThereAsync(ClusterMember member)
    {
        try
        {
            var (connection, ack) = await Dialler.DialAsync(member.Address, new Hello { Name = BuildInfo.Version }, timeouts.Probe, CancellationToken.None, credentials: lifecycle.Cluster!.Credentials);
            connection.Dispose();
            return ack.ClusterId == lifecycle.ClusterId;
        }
        catch (KvException e)
        {
            // If this host or the node has no room for a connection, the node is not lost.
            return e.Code != KvError.Overloaded ? false : throw new KvException(e.Code, $"nobody knows whether {member.Name} runs: {e.Message}");
        }
    }

    private ForcedRecoveryPlan Plan(List<Survivor> survivors, IReadOnlyList<string> lost)
    {
        try
        {
            return ForcedRecoveryPlan.Make(survivors, lost, () => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)) | 1, (ulong)clock.WallMs);
        }
        catch (ChangeRefusedException refused)
        {
            throw new KvException(refused.Code, refused.Message);
        }
    }

    /// <summary>
    /// The node from which the topology's record goes on comes last. Until then nobody can change the topology, so no node that stands still can begin
    /// anew although its data is needed.
    /// </summary>
    /// <param name="hasChanged">Whether some nodes may have done their part before.</param>
    /// <exception cref="KvException">A node has not done its part.</exception>
    private async Task CarryOutAsync(ForcedRecoveryPlan plan, List<Survivor> survivors, bool hasChanged)
    {
        var old = survivors.MaxBy(survivor => survivor.Topology.Version)!.Topology;
        var orders = from survivor in survivors
                     let member = old.Members.First(known => known.Name == survivor.Name)
                     let order = plan.OrderFor(survivor, lifecycle.Cluster!.Secret)
                     orderby order.Kept.Any(kept => kept.Partition == new PartitionId(0)), order.Kept.Count()
                     select (member, order);
        foreach (var (member, order) in orders.ToList())
        {
            log.LogWarning("rescue of the cluster: {Node} goes on with {Count} partitions", member.Name, order.Kept.Count());
            try
            {
                if (member.Name == survivors[0].Name) lifecycle.ForceRecovery(order);
                else await AskAsync(member, PeerFrame.ForceRecovery, order.Encode(), _ => order);
            }
            catch (KvException e)
            {
                log.LogError("the rescue has stopped at {Node}: {Reason}", member.Name, e.Message);

                // A node that cannot do its part says so, and is what it was before. Of any other failure, nobody knows how far the node has come.
                throw new KvException(e.Code, e.Message, hasChanged || e.Code != KvError.Unavailable ? Outcome.Unknown : Outcome.NotApplied) { Advice = e.Advice };
            }

            hasChanged = true;
        }
    }

    private Task<T> AskAsync<T>(ClusterMember member, PeerFrame type, byte[] payload, Func<ReadOnlySpan<byte>, T> decode)
        where T : class =>
        MemberClient.AskMemberAsync(
            member.Address, (FrameType)type, MemberSignature.Put(lifecycle.Cluster!, type, payload), decode, s_timeout, lifecycle.Cluster!, CancellationToken.None);

    private static KvException Refusal(string message) => new(KvError.InvalidRequest, message);
}
