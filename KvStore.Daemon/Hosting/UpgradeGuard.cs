using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Hosting;

/// <summary>
/// Keeps this release from starting beside a member below the <see cref="FeatureLevel.Floor"/>. This node would refuse
/// that member, which then stops for good. A service runs the new program's `check-config` before it restarts, so that
/// command has the guard, too.
/// </summary>
internal static class UpgradeGuard
{
    /// <exception cref="KvdStartException">Such a member runs.</exception>
    public static void Check(KvdConfig config)
    {
        if (ClusterOf(config) is not { Topology.IsRaised: true } cluster) return;
        var client = MemberClient.OverSockets(new PeerTimeouts(config.TimeoutMs));
        var probes = cluster.Topology.Members.Where(member => !member.IsVacant)
            .Select(member => ObstacleOfAsync(member, cluster, client));
        var obstacles = Task.WhenAll(probes).GetAwaiter().GetResult().OfType<string>().ToList();
        if (obstacles.Count > 0)
            throw new KvdStartException($"{Spoken.And(obstacles)}. {FeatureLevel.FloorRemedy}. Nothing was changed.");
    }

    /// <summary>The start explains a file that cannot be read, and any user may check a configuration.</summary>
    private static ClusterFile? ClusterOf(KvdConfig config)
    {
        try
        {
            return ClusterFile.Read(new OsFileSystem(), config.DataDirectory);
        }
        catch (IOException)
        {
            return null;
        }
    }

    private static async Task<string?> ObstacleOfAsync(ClusterMember member, ClusterFile cluster, MemberClient client)
    {
        try
        {
            // A node answers any caller with an incarnation, also without a token or a free slot.
            var hello = new Hello { Name = BuildInfo.Version, Incarnation = 1 };
            var node = await client.ProbeAsync(member.Address, hello, cluster.Handshake, CancellationToken.None);
            return node.ClusterId == cluster.Topology.ClusterId && node.FeatureLevel < FeatureLevel.Floor.Number
                ? $"{member.Name} runs kvd {FeatureLevel.Of(node.FeatureLevel).Release}"
                : null;
        }
        catch (KvException)
        {
            return null;
        }
    }
}
