using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;

namespace KvStore.Daemon.Hosting;

/// <summary>
/// Runs the <see cref="FloorCheck"/> before a start changes anything. A service runs the new program's `check-config`
/// before it restarts, so that command has the guard, too.
/// </summary>
internal static class UpgradeGuard
{
    /// <exception cref="KvdStartException">A member below the floor runs.</exception>
    public static void Check(KvdConfig config)
    {
        if (ClusterOf(config) is not { } cluster) return;
        var client = MemberClient.OverSockets(new PeerTimeouts(config.TimeoutMs));
        if (FloorCheck.ObstacleAsync(cluster, client, CancellationToken.None).GetAwaiter().GetResult() is { } obstacle)
            throw new KvdStartException($"{obstacle}. Nothing was changed.");
    }

    /// <summary>Null if the file is unreadable. A start reports that later, and a check needs no access.</summary>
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
}
