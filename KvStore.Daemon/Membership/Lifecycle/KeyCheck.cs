using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Detects that this node runs on a clone of a data directory from before a key rotation. No member can tell it that it was removed, because the TLS handshake
/// fails. The node would assume a network partition, and acknowledge fast writes that are never merged.
/// </summary>
/// <remarks>The evidence is not authenticated. So the node only refuses these writes, and accepts them again when it reaches a majority.</remarks>
internal sealed class KeyCheck(NodeLifecycle lifecycle, ILogger log) : IDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMilliseconds(Limits.HandshakeTimeoutMs);

    private readonly CancellationTokenSource _stop = new();

    /// <summary>Checks every second until it is disposed. That is well below the three seconds after which a node accepts detached writes.</summary>
    public async Task RunAsync()
    {
        var stop = _stop.Token;
        for (; !stop.IsCancellationRequested; await Task.Delay(WholeSeconds.UntilNext, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing))
        {
            if (lifecycle is not { Node: { } node, Cluster: { Topology.IsSecured: true } cluster }) continue;
            if (node.ReachesMajority) node.Coordinator.IsLockedOut = false;
            else if (!node.Coordinator.IsLockedOut && await MajorityHasOtherKeyAsync(cluster, stop))
            {
                node.Coordinator.IsLockedOut = true;
                log.LogWarning(
                    "a majority of the members uses a different cluster key than this node, so it refuses fast writes. "
                    + "'sudo kvctl cluster status' on this host says what to do");
            }
        }
    }

    public void Dispose() => _stop.Cancel();

    /// <summary>Does not wait for silent members once the answer is known.</summary>
    private async Task<bool> MajorityHasOtherKeyAsync(ClusterFile cluster, CancellationToken stop)
    {
        var members = cluster.Topology.Members;
        var found = 0;
        await foreach (var answer in
            Task.WhenEach(members.Where(member => member.Id != lifecycle.Self).Select(member => HasOtherKeyAsync(member, cluster, stop))))
            if (await answer && ++found * 2 > members.Length) return true;
        return false;
    }

    /// <summary>A node that has lost its data directory has another key, too. So the node must also say, without TLS, that it is still this member.</summary>
    private async Task<bool> HasOtherKeyAsync(ClusterMember member, ClusterFile cluster, CancellationToken stop)
    {
        var hello = new Hello { Incarnation = lifecycle.Identity.Incarnation, BootId = lifecycle.Identity.Boot, Name = BuildInfo.Version };
        try
        {
            try
            {
                await IncarnationAsync(cluster.Handshake);
                return false;
            }
            catch (KvException e) when (e.HasOtherKey)
            {
                return await IncarnationAsync(credentials: null) == member.Incarnation;
            }
        }
        catch (Exception e) when (e is KvException or FormatException)
        {
            return false;
        }

        async Task<ulong> IncarnationAsync(Credentials? credentials)
        {
            var (connection, ack) = await Dialler.DialAsync(member.Address, hello, s_timeout, stop, credentials: credentials);
            connection.Dispose();
            return ack.Incarnation;
        }
    }
}
