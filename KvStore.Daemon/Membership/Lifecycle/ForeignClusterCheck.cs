using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Detects that a node of another cluster answers at the address of a silent member, as when hosts have bootstrapped again
/// without their data. In a secured cluster it must have the same key, because clients refuse any other.
/// </summary>
internal sealed class ForeignClusterCheck(NodeLifecycle lifecycle, IPlatform platform, ILogger log) : IDisposable
{
    private readonly CancellationTokenSource _stop = new();

    public void Dispose() => _stop.Cancel();

    /// <summary>Checks every second until it is disposed.</summary>
    public async Task RunAsync()
    {
        var stop = _stop.Token;
        while (!stop.IsCancellationRequested)
        {
            await platform.DelayAsync(WholeSeconds.UntilNext, stop);
            if (lifecycle is not { Node: { } node, Cluster: { } cluster }) continue;
            var silent = cluster.Topology.Members.Where(member => !member.IsVacant && !node.IsAlive(member.Id)).ToList();
            var answers = await Task.WhenAll(silent.Select(member => IsForeignAsync(member, cluster, stop)));
            var foreign = silent.Where((_, place) => answers[place]).ToList();
            var health = node.Coordinator.Health;
            foreach (var member in foreign.Where(member => !health.Foreign.Contains(member.Id.Value)))
                log.LogWarning("two clusters: a node of another cluster answers at {Address}, in place of {Name}", member.Address, member.Name);
            health.Foreign = foreign.ConvertAll(member => member.Id.Value);
        }
    }

    private async Task<bool> IsForeignAsync(ClusterMember member, ClusterFile cluster, CancellationToken stop)
    {
        try
        {
            var ack = await platform.Members.ProbeAsync(member.Address, MemberClient.HelloOf(lifecycle.Identity), cluster.Handshake, stop);
            return ack.ClusterId != 0 && ack.ClusterId != cluster.Topology.ClusterId;
        }
        catch (Exception failure) when (failure is KvException or FormatException)
        {
            return false;
        }
    }
}
