using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Reporting;

/// <summary>Finds hosts that have most replicas of a partition. Replicas are spread over nodes and zones, not over hosts.</summary>
internal static class SharedHosts
{
    public const string Risk = "If that host fails, partitions lose their quorum.";

    /// <summary>Returns one sentence for each such host, without the full stop. All loopback addresses are one host.</summary>
    public static IEnumerable<string> Of(TopologyReply topology) => topology.Members
        .Where(member => member.State == MemberState.Active)
        .GroupBy(HostOf, StringComparer.OrdinalIgnoreCase)
        .Where(host => host.Count() > 1 && Enumerable.Range(0, topology.PartitionCount).Any(
            partition => host.Count(member => topology.ReplicasOf(partition).Contains(member.Node)) * 2 > Limits.Replicas))
        .Select(host => $"{string.Join(", ", host.Select(member => member.Name))} run on one host ({host.Key})");

    public static string HostOf(TopologyMember member) =>
        !HostPort.TryParse(member.Address, out var at) ? member.Address : at.IsLoopback ? "localhost" : at.Host;
}
