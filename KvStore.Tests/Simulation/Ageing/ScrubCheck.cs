using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>All hosts are off each night. Each partition must still be scrubbed on the day when it is due.</summary>
internal sealed class ScrubCheck(SimCluster cluster)
{
    private readonly HashSet<PartitionId> _scrubbed = [];

    public int Scrubbed => _scrubbed.Count;

    /// <summary>All partitions must just have been scrubbed.</summary>
    public IEnumerable<string> Problems()
    {
        var nights = cluster.Options.ScrubIntervalMs / AgedCluster.DayMs;
        cluster.Network.Sent += OnSent;
        for (var night = 0; night < nights; night++) PassNight();
        cluster.World.RunUntil(() => Scrubbed == cluster.Topology.PartitionCount, 60 * AgedCluster.SecondNs);
        cluster.Network.Sent -= OnSent;
        foreach (var partition in cluster.Topology.Partitions.Except(_scrubbed))
            yield return $"partition {partition} has had no scrub for {nights} days";
    }

    private void PassNight()
    {
        var hosts = cluster.RunningHosts();
        foreach (var host in hosts) cluster.Crash(host);
        cluster.World.Skip(AgedCluster.DayMs * 1_000_000);
        foreach (var host in hosts)
        {
            host.Clock.Boot(uptimeMs: 20_000);
            cluster.Start(host);
        }

        cluster.World.RunFor(2 * AgedCluster.SecondNs);
    }

    private void OnSent(NodeId from, PeerFrame type, byte[] body)
    {
        if (type == PeerFrame.Digest && ReplicaReport.TryDecode(body) is { HasEnded: true, Digest: not null } report)
            _scrubbed.Add(report.Partition);
    }
}
