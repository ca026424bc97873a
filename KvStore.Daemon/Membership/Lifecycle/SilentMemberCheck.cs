using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Detects two faults that look like a network partition, with <see cref="SilentMemberProbes"/>.</summary>
internal sealed class SilentMemberCheck(NodeLifecycle lifecycle, IPlatform platform, ILogger log) : IDisposable
{
    private readonly SilentMemberProbes _probes = new(platform.Members, platform.DelayAsync);
    private readonly Dictionary<NodeId, ProbeFinding> _findings = [];
    private readonly CancellationTokenSource _stop = new();

    public void Dispose() => _stop.Cancel();

    /// <summary>
    /// Runs a round every second until it is disposed. A member is probed in the first round of its silence, well
    /// before the three seconds after which a node accepts detached writes.
    /// </summary>
    public async Task RunAsync()
    {
        var stop = _stop.Token;
        while (!stop.IsCancellationRequested)
        {
            if (lifecycle is { Node: { } node, Cluster: { } cluster, IsNewMember: false })
                await RunRoundAsync(node, cluster, stop);
            await platform.DelayAsync(WholeSeconds.UntilNext, stop);
        }
    }

    private async Task RunRoundAsync(KvNode node, ClusterFile cluster, CancellationToken stop)
    {
        Report();
        var hello = MemberClient.HelloOf(lifecycle.Identity);
        var round = _probes.RunRoundAsync(cluster, hello, IsSilent, checksKeys: () => !node.ReachesMajority, stop);
        await foreach (var (member, finding) in round)
        {
            _findings[member.Id] = finding;
            Report();
        }

        bool IsSilent(ClusterMember member) => !member.IsVacant && !node.IsAlive(member.Id);

        void Report()
        {
            var silent = cluster.Topology.Members.Where(IsSilent).ToList();
            foreach (var id in _findings.Keys.Except(silent.Select(member => member.Id)).ToList()) _findings.Remove(id);
            var found = silent.ToLookup(member => _findings.GetValueOrDefault(member.Id));
            ReportOtherCluster(node, [.. found[ProbeFinding.OtherCluster]]);
            ReportOtherKey(node, isMajority: found[ProbeFinding.OtherKey].Count() * 2 > cluster.Topology.Members.Length);
        }
    }

    /// <summary>Nodes of another cluster answer when hosts have bootstrapped again without their data.</summary>
    private void ReportOtherCluster(KvNode node, List<ClusterMember> foreign)
    {
        var health = node.Coordinator.Health;
        foreach (var member in foreign.Where(member => !health.Foreign.Contains(member.Id.Value)))
        {
            log.LogWarning(
                "two clusters: a node of another cluster answers at {Address}, in place of {Name}",
                member.Address, member.Name);
        }

        health.Foreign = foreign.ConvertAll(member => member.Id.Value);
    }

    /// <summary>
    /// A majority has another key when this node runs on a clone from before a key rotation. No member can tell it that
    /// it was removed, because the TLS handshake fails. It would acknowledge fast writes that are never merged. The
    /// evidence is not authenticated, so the node only refuses these writes, until it reaches a majority.
    /// </summary>
    private void ReportOtherKey(KvNode node, bool isMajority)
    {
        if (node.ReachesMajority) node.Coordinator.IsLockedOut = false;
        else if (isMajority && !node.Coordinator.IsLockedOut)
        {
            node.Coordinator.IsLockedOut = true;
            log.LogWarning(
                "a majority of the members uses a different cluster key than this node, so it refuses fast writes. "
                + "'sudo kvctl cluster status' on this host says what to do");
        }
    }
}
