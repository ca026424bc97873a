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

/// <summary>The start of a peer that is in a handshake with this node.</summary>
/// <param name="Boot">The boot number of the start.</param>
/// <param name="Recovered">The last LSN that the start found in its WAL.</param>
/// <param name="FeatureLevel">The highest feature level that the peer's release supports.</param>
/// <param name="IsAtItsAddress">Whether this node has dialled the peer at its address in the topology.</param>
internal readonly record struct AnnouncedStart(
    ClusterMember Member, ulong Boot, Lsn Recovered, byte FeatureLevel, bool IsAtItsAddress);

/// <summary>Decides which starts of other members this node accepts, and sends a refused peer the reason.</summary>
/// <param name="cluster">Returns the current cluster file.</param>
internal sealed class StartCheck(
    IPeerListener node, NodeIdentity identity, Func<ClusterFile> cluster, MemberClient members, ILogger log)
{
    private readonly Lock _gate = new();
    private readonly List<(AnnouncedStart Start, Task<(KvError Reason, string Message)?> Refusal)> _checks = [];
    private string _lastLogged = "";

    /// <summary>The refusal for a node whose release is too old for the cluster.</summary>
    public static string TooOld(string name, FeatureLevel needed) =>
        $"{name} runs an older release than this cluster allows: install kvd {needed.Release} or newer there";

    /// <summary>
    /// Admits an authenticated peer. Returns false after refusing the peer and closing its connection.
    /// </summary>
    public async Task<bool> TryAdmitAsync(FrameConnection connection, AnnouncedStart start, CancellationToken stop)
    {
        if (await RefusalOfAsync(start, stop) is not var (reason, message)) return true;

        // A refused peer keeps redialling on each lane, so the reason is logged once.
        if (Interlocked.Exchange(ref _lastLogged, message) != message)
            log.LogWarning("refused a connection from {Remote}: {Reason}", connection.RemoteName, message);
        ServerReplies.SendError(connection, 0, reason, message);
        await connection.CloseAfterSendingAsync();
        return false;
    }

    /// <summary>Returns null if the start is admitted.</summary>
    public async Task<(KvError Reason, string Message)?> RefusalOfAsync(AnnouncedStart start, CancellationToken stop)
    {
        // UnsupportedVersion stops a peer for good. That needs a level on which a majority has agreed.
        if (cluster().Topology is var topology && start.FeatureLevel < topology.Level.Number)
        {
            var reason = topology.IsRaised ? KvError.Unavailable : KvError.UnsupportedVersion;
            return (reason, TooOld(start.Member.Name, topology.Level));
        }

        if (!start.IsAtItsAddress && !node.HasMet(start.Member.Id, start.Boot)
            && await CheckAddressAsync(start, stop) is { } refusal) return refusal;
        return node.RefusalOf(start.Member.Id, start.Boot, start.Recovered) is { } lost ? (KvError.Forgot, lost) : null;
    }

    /// <summary>
    /// The lanes of one start share a probe. Another start needs its own, because a probe that began before that start
    /// may have found its predecessor.
    /// </summary>
    private Task<(KvError Reason, string Message)?> CheckAddressAsync(AnnouncedStart start, CancellationToken stop)
    {
        lock (_gate)
        {
            _checks.RemoveAll(check => check.Refusal.IsCompleted);
            var shared = _checks.Find(check => check.Start == start).Refusal;
            if (shared is not null) return shared;
            var refusal = ProbeAddressAsync(start, stop);
            _checks.Add((start, refusal));
            return refusal;
        }
    }

    /// <summary>
    /// A cloned directory has all the secrets of the original. Only the address tells the two apart. Without an answer
    /// there, the peer is neither admitted nor reported as a clone, because its host may only be busy.
    /// </summary>
    private async Task<(KvError Reason, string Message)?> ProbeAddressAsync(
        AnnouncedStart start, CancellationToken stop)
    {
        var member = start.Member;
        try
        {
            var hello = MemberClient.HelloOf(identity);
            var there = await members.HandshakeAsync(member.Address, hello, cluster().Handshake, stop);
            if (there.Incarnation != member.Incarnation) return NoAnswer($"{member.Address}: another node runs there");
            return there.BootId == start.Boot ? null : (KvError.Copy, DuplicateNodeCheck.Explain(member));
        }
        catch (KvException failure) when (failure.Code != KvError.Unreachable)
        {
            return NotYet(failure.Message);
        }
        catch (Exception failure) when (failure is KvException or FormatException)
        {
            return NoAnswer(failure.Message);
        }

        (KvError, string) NoAnswer(string addressAndCause) =>
            NotYet($"it does not answer at its address {addressAndCause}");

        (KvError, string) NotYet(string reason) =>
            (KvError.Unavailable, $"{member.Name} is not admitted yet: {reason}");
    }
}
