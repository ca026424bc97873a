using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Keeps a node on a cloned directory away from the other members, until all of them or an operator admit it
/// (<see cref="CloneVerdict"/>). The clone may be old, and the only member that knows this may be down. Meanwhile the
/// node runs without peer connections, like one that is cut off.
/// </summary>
internal sealed class CloneCheck(
    NodeLifecycle lifecycle, IPlatform platform, string directory, OriginFile found, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stop = new();
    private volatile OriginFile _origin = found;

    /// <summary>A successor of the member has another incarnation and none of its state, so it does not wait.</summary>
    public bool IsPending => _origin.Unadmitted == lifecycle.Identity.Incarnation;

    /// <summary>
    /// Holds back a node that has just opened its store, if it has to wait. Call this before
    /// <see cref="NodeLifecycle.Node"/> returns the node. Otherwise an admission could write the origin file at the
    /// same time, and other clones could take the node for an admitted one.
    /// </summary>
    /// <exception cref="DiskException">The directory cannot be written.</exception>
    public void Hold(KvNode node)
    {
        if (!IsPending) return;
        if (_origin.Recovered is null) Keep(_origin with { Recovered = node.Recovered });
        node.Coordinator.AwaitAdmission("the other nodes have not answered yet");
    }

    /// <summary>Ends the wait for good. False if the node does not wait.</summary>
    /// <exception cref="DiskException">The node still waits.</exception>
    public bool TryEnd()
    {
        lock (_gate)
        {
            if (!IsPending) return false;
            Keep(_origin with { Unadmitted = 0, Recovered = null });
            lifecycle.Node?.Coordinator.AwaitAdmission("");
            return true;
        }
    }

    /// <summary>
    /// Asks the other members again and again, as long as this node waits. A verdict needs the answers of all. So while
    /// it stays the same, the pauses grow until the node sends four requests a second on average.
    /// </summary>
    public async Task AskAsync(KvNode node)
    {
        var stop = _stop.Token;
        var backoff = new Backoff(s_firstPause, s_firstPause * (node.Topology.Members.Length - 1));
        for (var told = ""; !stop.IsCancellationRequested && IsPending && lifecycle.Node == node;)
        {
            string reason;
            try
            {
                if (await AskOnceAsync(node, stop) is not CloneVerdict.Waiting waiting) return;
                reason = waiting.Reason;
            }
            catch (Exception blockedReason)
            {
                // The disk may be full, or this host may lack descriptors for a moment.
                reason = blockedReason.Message;
            }

            lock (_gate)
            {
                if (stop.IsCancellationRequested || !IsPending) return;
                node.Coordinator.AwaitAdmission(reason);
            }

            if (reason != told)
                log.LogWarning(
                    "this node runs on a cloned directory, and waits to be admitted. {Advice}", OldCopy.Admit(reason));
            if (reason != told) backoff.Reset();
            told = reason;
            await platform.DelayAsync(backoff.Next(), stop);
        }
    }

    public void Dispose() => _stop.Cancel();

    private async Task<CloneVerdict> AskOnceAsync(KvNode node, CancellationToken stop)
    {
        var (cluster, recovered) = (lifecycle.Cluster!, _origin.Recovered!.Value);
        var self = cluster.Topology.Find(node.Self)!;
        var answers = await Task.WhenAll(cluster.Topology.Members
            .Where(member => member != self).Select(member => ReportOfAsync(member, cluster, stop)));
        stop.ThrowIfCancellationRequested();
        var reports = answers.OfType<StatusReply>().ToList();
        var verdict = CloneVerdict.Of(cluster.Topology, self.Id, recovered, reports);

        // After an operator has admitted the node, the others learn of its new writes.
        if (!IsPending) return new CloneVerdict.Admitted();
        switch (verdict)
        {
            case CloneVerdict.Outdated(var witness, var durable):
                node.OnRefused(KvError.Forgot, $"{self.Name} runs on an old copy of its data directory: "
                    + $"its log ends at LSN {recovered}, and {witness} knows that it was durable up to {durable}");
                break;
            case CloneVerdict.Removed:
                node.OnRefused(KvError.Removed, "");
                break;
            case var _ when await TryAdoptNewerAsync(cluster, self, reports, stop):
                return new CloneVerdict.Waiting("the cluster has changed since the directory was cloned");
            case CloneVerdict.Admitted when lifecycle.TryAdmitClone():
                log.LogInformation("all other nodes have admitted this node's cloned directory");
                break;
        }

        return verdict;
    }

    /// <summary>Members may have come, gone or moved. This node has no peer connection that would tell it.</summary>
    private async Task<bool> TryAdoptNewerAsync(
        ClusterFile cluster, ClusterMember self, List<StatusReply> reports, CancellationToken stop)
    {
        var informed = reports.Find(report =>
            report.ClusterId == cluster.Topology.ClusterId && report.TopologyVersion > cluster.Topology.Version);
        if (informed is null || cluster.Topology.Find(new NodeId(informed.Node)) is not { } member) return false;
        if (await platform.Members.ClusterFileAsync(member, self, cluster, platform.WallTime(), stop) is { } newer)
            lifecycle.Adopt(newer.Topology);
        return true;
    }

    private async Task<StatusReply?> ReportOfAsync(ClusterMember member, ClusterFile cluster, CancellationToken stop)
    {
        try
        {
            return await platform.Members.StatusAsync(
                member.Address, platform.Members.Timeouts.Handshake, cluster, stop);
        }
        catch (KvException)
        {
            return null;
        }
    }

    private void Keep(OriginFile origin)
    {
        origin.Write(platform.Files, directory);
        _origin = origin;
    }
}
