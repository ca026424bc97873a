using KvStore.Core.Health;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>
/// Looks for running members below the <see cref="FeatureLevel.Floor"/>. This node must not take part beside one: it
/// would refuse that member, which then stops for good.
/// </summary>
internal static class FloorCheck
{
    /// <summary>Returns a text that names such members and the remedy, or null.</summary>
    public static async Task<string?> ObstacleAsync(ClusterFile cluster, MemberClient client, CancellationToken stop)
    {
        if (!cluster.Topology.IsRaised) return null;
        var members = cluster.Topology.Members.Where(member => !member.IsVacant);
        var old = (await Task.WhenAll(members.Select(ProbeAsync))).OfType<string>().ToList();
        return old.Count == 0 ? null : $"{Spoken.And(old)}. {FeatureLevel.FloorRemedy}";

        async Task<string?> ProbeAsync(ClusterMember member)
        {
            try
            {
                // A node answers any caller with an incarnation, also without a token or a free slot.
                var hello = new Hello { Name = BuildInfo.Version, Incarnation = 1 };
                var node = await client.ProbeAsync(member.Address, hello, cluster.Handshake, stop);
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
}
