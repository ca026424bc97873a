using KvStore.Daemon.Membership.Bootstrap;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>Whether one node reaches another at the address by which the cluster will know it.</summary>
internal static class Reachability
{
    /// <param name="needed">The other one's program must have this level. Null: any will do.</param>
    /// <returns>For people; empty if it reaches the other one.</returns>
    public static async Task<string> BlockedReasonAsync(string self, Hello handshake, WaitingNode other, FeatureLevel? needed, PeerTimeouts timeouts, CancellationToken stop)
    {
        try
        {
            var (connection, ack) = await Dialler.DialAsync(other.Address, handshake, timeouts.Probe, stop);
            connection.Dispose();
            if (needed is not null && ack.FeatureLevel < needed.Number) return PeerAdmission.TooOld(other.Name, needed);
            return ack.Incarnation == other.Incarnation ? "" : $"{self} finds another node than {other.Name} at {other.Address}";
        }
        catch (KvException e)
        {
            return $"{self} cannot reach {other.Name} at {e.Message}";
        }
    }
}
