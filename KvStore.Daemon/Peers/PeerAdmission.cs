using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Peers;

/// <summary>Which start of a peer greets.</summary>
/// <param name="Boot">Its boot number.</param>
/// <param name="Recovered">The last LSN that it found in its log.</param>
/// <param name="FeatureLevel">The highest that its program has.</param>
/// <param name="IsAtItsAddress">This node has called it, by the address that the cluster knows.</param>
internal readonly record struct PeerStart(ClusterMember Member, ulong Boot, Lsn Recovered, byte FeatureLevel, bool IsAtItsAddress);

/// <summary>Decides which starts of the other members this node talks to, and tells the others why it does not.</summary>
/// <param name="cluster">As this node knows it now.</param>
internal sealed class PeerAdmission(IPeerListener node, NodeIdentity identity, Func<ClusterFile> cluster, PeerTimeouts timeouts, ILogger log)
{
    private string _told = "";

    /// <summary>Why a node cannot be a member as long as it runs that release.</summary>
    public static string TooOld(string name, FeatureLevel needed) =>
        $"{name} runs an older release than this cluster allows: install kvd {needed.Release} or newer there";

    /// <summary>For a peer that has proved that it knows the cluster's secret. False: it was refused, and the connection is closed.</summary>
    public async Task<bool> TryAdmitAsync(FrameConnection connection, PeerStart start, CancellationToken stop)
    {
        if (await RefusalOfAsync(start, stop) is not var (reason, message)) return true;

        // It calls again and again, on each lane.
        if (Interlocked.Exchange(ref _told, message) != message) log.LogWarning("refused a connection from {Remote}: {Reason}", connection.RemoteName, message);
        ServerReplies.SendError(connection, 0, reason, message);
        await connection.CloseAfterSendingAsync();
        return false;
    }

    private async Task<(KvError Reason, string Message)?> RefusalOfAsync(PeerStart start, CancellationToken stop)
    {
        if (start.FeatureLevel < cluster().Topology.Level.Number) return (KvError.UnsupportedVersion, TooOld(start.Member.Name, cluster().Topology.Level));
        if (!start.IsAtItsAddress && !node.HasMet(start.Member.Id, start.Boot) && await DoubtAboutAsync(start, stop) is { } doubt) return doubt;
        return node.RefusalOf(start.Member.Id, start.Boot, start.Recovered) is { } forgot ? (KvError.Forgot, forgot) : null;
    }

    /// <summary>A copy of a directory knows all that the original knows. What tells them apart is where they run.</summary>
    private async Task<(KvError Reason, string Message)?> DoubtAboutAsync(PeerStart start, CancellationToken stop)
    {
        var member = start.Member;
        try
        {
            var there = await MemberClient.OverSockets(timeouts).BootAtAsync(member.Address, member.Incarnation, cluster(), identity, stop);
            if (there is not null) return there == start.Boot ? null : (KvError.Copy, DuplicateNodeCheck.Explain(member));
            return (KvError.Unavailable,
                $"{member.Name} has to wait: it does not answer at {member.Address}, by which the cluster knows it, so it may be a copy");
        }
        catch (KvException shortage)
        {
            return (KvError.Unavailable, $"{member.Name} has to wait: {shortage.Message}");
        }
    }
}
