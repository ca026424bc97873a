using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Peers;

/// <summary>
/// Finds out whether this process runs on a cloned directory while the original runs, too. The cluster knows each member by an address: if another process
/// answers there as the same member, this process is the duplicate.
/// </summary>
internal static class DuplicateNodeCheck
{
    /// <summary>A start waits no longer for the check, even if DNS hangs. The running node repeats the check, and so do its peers.</summary>
    private static readonly TimeSpan s_limitAtStart = TimeSpan.FromSeconds(1);

    public static string Explain(ClusterMember member) =>
        $"this data directory is a copy: {member.Name} runs on the original at {member.Address}. "
        + "Only one of them may run. To add this host as another node, start it with an empty directory";

    /// <summary>Checks a node that is about to open its store.</summary>
    /// <exception cref="ClonedDirectoryException">The original runs.</exception>
    /// <exception cref="KvException">This process cannot open a connection now.</exception>
    public static async Task RequireNoOriginalAsync(ClusterMember self, ClusterFile cluster, NodeIdentity identity)
    {
        using var limit = new CancellationTokenSource(s_limitAtStart);
        var boot = await MemberClient.OverSockets(default).BootAtAsync(self.Address, self.Incarnation, cluster, identity, limit.Token);
        if (boot is not null && boot != identity.Boot) throw new ClonedDirectoryException(Explain(self));
    }
}
