using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// A 'kvctl cluster recover' lets one node go on alone, because the others are lost. If they were alive, there are two sides now. A majority of the old members
/// has every strong write. The lone node has acknowledged none since, as long as nobody else has a copy of its data. So that one gives way.
/// </summary>
internal sealed class SplitBrain(ILogger log)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>Between two questions. The lone node says again and again that this one was removed.</summary>
    private static readonly TimeSpan s_judgeEvery = TimeSpan.FromSeconds(5);
    private int _isJudging;

    /// <summary>Some node says that this one was removed from the cluster.</summary>
    /// <param name="retire">Called if that is so.</param>
    public async Task JudgeAsync(NodeLifecycle lifecycle, Func<Task> retire)
    {
        if (Interlocked.Exchange(ref _isJudging, 1) != 0) return;
        try
        {
            if (await IsOverruledAsync(lifecycle)) await Task.Delay(s_judgeEvery);
            else await retire();
        }
        catch (KvException blockedReason)
        {
            log.LogWarning("this node is said to be removed from the cluster, and asks the others again: {Reason}", blockedReason.Message);
        }
        finally
        {
            Volatile.Write(ref _isJudging, 0);
        }
    }

    /// <exception cref="KvException">Other nodes have copies of a node's data, so it may have acknowledged strong writes.</exception>
    public static void RequireAlone(KvNode node)
    {
        if (node.Topology.Partitions.Any(partition => node.StatusOf(partition) is { Configuration.Voters.Length: > 1 }))
            throw new KvException(KvError.InvalidRequest, "other nodes have copies of its data by now, so it may have acknowledged strong writes, too");
    }

    /// <summary>
    /// Whether the node goes on: it and others are the majority from which a lone node has parted, or nobody says any more that it was removed. Whoever said so has
    /// given way since, or does not answer now, and is asked again when it repeats that. If it has the same version, each side has given the other one up by a
    /// rescue: both go on, and an operator decides.
    /// </summary>
    /// <param name="own">What the node says of itself.</param>
    /// <param name="members">How many its topology has.</param>
    /// <param name="others">What the other members say, as far as they answer.</param>
    internal static bool IsOfMajority(StatusReply own, int members, IReadOnlyCollection<StatusReply> others)
    {
        var near = others.Where(other => other.Peers.Count > 0).ToLookup(other => other.Peers.Any(peer => peer.Node == own.Node));

        // A node that has just started reports the version 0.
        var removers = near[false].Where(other => other.TopologyVersion > own.TopologyVersion || (other.TopologyVersion > 0 && TopologyReply.AreParted(other.TopologyVersion, own.TopologyVersion))).ToList();
        if (removers.Count == 0) return true;

        // Whoever was off when the operator gave it up comes too late.
        return removers.TrueForAll(remover => IsAlone(remover, own)) && (near[true].Count() + 1) * 2 > members
            && removers.TrueForAll(lone => near[true].Append(own).Max(node => node.UptimeMs) > lone.UptimeMs);
    }

    /// <summary>Whether it has heard of a rescue of which this side has not.</summary>
    private static bool IsAlone(StatusReply other, StatusReply own) => other.TopologyVersion > own.TopologyVersion && TopologyReply.AreParted(other.TopologyVersion, own.TopologyVersion);

    private async Task<bool> IsOverruledAsync(NodeLifecycle lifecycle)
    {
        if (lifecycle.Node is not { } node) return false;
        var answers = await Task.WhenAll(node.Topology.Members.Where(member => member.Id != node.Self).Select(async member => (Member: member, Status: await StatusOfAsync(member, lifecycle.Cluster!))));
        var own = node.Report() with { TopologyVersion = node.Topology.Version };
        var others = answers.Where(answer => answer.Status is not null).ToList();
        if (!IsOfMajority(own, node.Topology.Members.Length, [.. others.Select(answer => answer.Status!)])) return false;
        var names = Spoken.And(others.Where(answer => !IsAlone(answer.Status!, own)).Select(answer => answer.Member.Name).Prepend(own.Name));
        foreach (var (member, _) in others.Where(answer => IsAlone(answer.Status!, own)))
        {
            log.LogError("{Lone} has gone on alone after a 'kvctl cluster recover', although {Names} are well. They go on, and it has to give way", member.Name, names);
            try
            {
                var body = MemberSignature.Put(lifecycle.Cluster!, PeerFrame.GiveWay, Encoding.UTF8.GetBytes(names));
                await MemberClient.AskMemberAsync(member.Address, (FrameType)PeerFrame.GiveWay, body, _ => "", s_timeout, lifecycle.Cluster!, CancellationToken.None);
            }
            catch (KvException refusal)
            {
                log.LogError("{Lone} does not give way: {Reason}", member.Name, refusal.Message);
            }
        }

        return true;
    }

    /// <summary>Null if the member does not answer.</summary>
    /// <exception cref="KvException">This host, or the member, has no room for a connection: that says nothing.</exception>
    private static async Task<StatusReply?> StatusOfAsync(ClusterMember member, ClusterFile cluster)
    {
        try
        {
            return await MemberClient.AskMemberAsync(member.Address, FrameType.Status, default, StatusReply.Decode, s_timeout, cluster, CancellationToken.None);
        }
        catch (KvException e) when (e.Code != KvError.Overloaded)
        {
            return null;
        }
    }
}
