using System.Text;
using KvStore.Core.Health;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Resolves a forced recovery that let one node continue alone, although the others were alive. A majority of the old members has every strong write. The
/// lone node has acknowledged none since, as long as no other node has a replica of its data. So the lone node is quarantined.
/// </summary>
internal sealed class SplitBrain(IPlatform platform, ILogger log)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    /// <summary>The pause between two judgements. The lone node keeps saying that this one was removed.</summary>
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);
    private int _isJudging;

    /// <summary>Checks the claim of a peer that this node was removed from the cluster.</summary>
    /// <param name="retire">Called if the claim stands.</param>
    public async Task JudgeAsync(NodeLifecycle lifecycle, Func<Task> retire)
    {
        if (Interlocked.Exchange(ref _isJudging, 1) != 0) return;
        try
        {
            if (await IsOverruledAsync(lifecycle)) await platform.DelayAsync(s_interval, CancellationToken.None);
            else await retire();
        }
        catch (KvException e)
        {
            log.LogWarning("this node is said to be removed from the cluster, and asks the others again: {Reason}", e.Message);
        }
        finally
        {
            Volatile.Write(ref _isJudging, 0);
        }
    }

    /// <exception cref="KvException">Other nodes have replicas of the node's data, so it may have acknowledged strong writes.</exception>
    public static void RequireAlone(KvNode node)
    {
        if (node.Topology.Partitions.Any(partition => node.StatusOf(partition) is { Configuration.Voters.Length: > 1 }))
            throw new KvException(KvError.InvalidRequest, "other nodes have replicas of its data by now, so it may have acknowledged strong writes, too");
    }

    /// <summary>
    /// Returns whether the node continues: it belongs to the majority that a lone node has left, or no member says any more that it was removed. The member
    /// that said so is quarantined by now, or does not answer and is asked again when it repeats the claim. If that member has the same version, each side
    /// has given up the other by a forced recovery: both continue, and an operator decides.
    /// </summary>
    /// <param name="own">The status of this node.</param>
    /// <param name="members">The number of members in its topology.</param>
    /// <param name="others">The status of each other member that has answered.</param>
    internal static bool IsOfMajority(StatusReply own, int members, IReadOnlyCollection<StatusReply> others)
    {
        var near = others.Where(other => other.Peers.Count > 0).ToLookup(other => other.Peers.Any(peer => peer.Node == own.Node));

        // A node that has just started reports the version 0.
        var removers = near[false].Where(other => other.TopologyVersion > own.TopologyVersion
            || (other.TopologyVersion > 0 && TopologyReply.AreParted(other.TopologyVersion, own.TopologyVersion))).ToList();
        if (removers.Count == 0) return true;

        // Nodes that were off when the operator gave them up come too late.
        return removers.TrueForAll(remover => IsAlone(remover, own)) && (near[true].Count() + 1) * 2 > members
            && removers.TrueForAll(lone => near[true].Append(own).Max(node => node.UptimeMs) > lone.UptimeMs);
    }

    /// <summary>Returns whether the other node knows of a forced recovery that this side does not know.</summary>
    private static bool IsAlone(StatusReply other, StatusReply own) =>
        other.TopologyVersion > own.TopologyVersion && TopologyReply.AreParted(other.TopologyVersion, own.TopologyVersion);

    private async Task<bool> IsOverruledAsync(NodeLifecycle lifecycle)
    {
        if (lifecycle.Node is not { } node) return false;
        var answers = await Task.WhenAll(node.Topology.Members.Where(member => member.Id != node.Self)
            .Select(async member => (Member: member, Status: await StatusOfAsync(member, lifecycle.Cluster!))));
        var own = node.Report() with { TopologyVersion = node.Topology.Version };
        var others = answers.Where(answer => answer.Status is not null).ToList();
        if (!IsOfMajority(own, node.Topology.Members.Length, [.. others.Select(answer => answer.Status!)])) return false;
        var names = Spoken.And(others.Where(answer => !IsAlone(answer.Status!, own)).Select(answer => answer.Member.Name).Prepend(own.Name));
        foreach (var (member, _) in others.Where(answer => IsAlone(answer.Status!, own)))
        {
            log.LogError("{Lone} runs alone after a 'kvctl cluster recover', although {Names} are healthy. It must quarantine itself", member.Name, names);
            try
            {
                await platform.Members.AskSignedAsync(
                    member.Address, PeerFrame.Supersede, Encoding.UTF8.GetBytes(names), _ => "", s_timeout, lifecycle.Cluster!, CancellationToken.None);
            }
            catch (KvException refusal)
            {
                log.LogError("{Lone} does not quarantine itself: {Reason}", member.Name, refusal.Message);
            }
        }

        return true;
    }

    /// <summary>Returns null if the member does not answer.</summary>
    /// <exception cref="KvException">This host or the member has no connection slot, which says nothing about the member.</exception>
    private async Task<StatusReply?> StatusOfAsync(ClusterMember member, ClusterFile cluster)
    {
        try
        {
            return await platform.Members.StatusAsync(member.Address, s_timeout, cluster, CancellationToken.None);
        }
        catch (KvException e) when (e.Code != KvError.Overloaded)
        {
            return null;
        }
    }
}
