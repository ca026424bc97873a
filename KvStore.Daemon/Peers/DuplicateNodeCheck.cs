using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>
/// Finds out whether this process runs on a copy of a member's data directory. The cluster knows each member by an address: if another process
/// answers there as the same member, this one is the copy.
/// </summary>
internal static class DuplicateNodeCheck
{
    /// <summary>A start does not wait longer for the check, whatever the name server does. The node repeats it when it runs, and so do its peers.</summary>
    private static readonly TimeSpan s_limitAtStart = TimeSpan.FromSeconds(1);

    public static string Explain(ClusterMember member) =>
        $"this data directory is a copy: {member.Name} runs on the original at {member.Address}. Only one of them may run; a node with an identity of its own starts with an empty directory";

    /// <summary>For a node that is about to open its store.</summary>
    /// <exception cref="ClonedDirectoryException">It runs on a copy.</exception>
    /// <exception cref="KvException">This process cannot ask now.</exception>
    public static async Task RequireNoOriginalAsync(ClusterMember self, ClusterFile cluster, NodeIdentity identity)
    {
        using var limit = new CancellationTokenSource(s_limitAtStart);
        if (await BootAtAddressOfAsync(self, cluster, identity, default, limit.Token) is { } boot && boot != identity.Boot) throw new ClonedDirectoryException(Explain(self));
    }

    /// <summary>The boot number of the process that runs as a member where the cluster knows it; null if nobody answers there, or somebody else.</summary>
    /// <exception cref="KvException">This process cannot ask now.</exception>
    public static Task<ulong?> BootAtAddressOfAsync(ClusterMember member, ClusterFile cluster, NodeIdentity asks, PeerTimeouts timeouts, CancellationToken stop) =>
        BootAtAsync(member.Address, member.Incarnation, cluster, asks, timeouts, stop);

    /// <inheritdoc cref="BootAtAddressOfAsync"/>
    public static async Task<ulong?> BootAtAsync(string address, ulong incarnation, ClusterFile cluster, NodeIdentity asks, PeerTimeouts timeouts, CancellationToken stop)
    {
        try
        {
            var hello = new Hello { Incarnation = asks.Incarnation, BootId = asks.Boot, Name = BuildInfo.Version };
            var (connection, ack) = await Dialler.DialAsync(address, hello, timeouts.Probe, stop, credentials: cluster.Handshake);
            connection.Dispose();
            return ack.Incarnation == incarnation ? ack.BootId : null;
        }
        catch (Exception e) when (e is KvException { Code: not KvError.Overloaded } or FormatException)
        {
            return null;
        }
    }
}
