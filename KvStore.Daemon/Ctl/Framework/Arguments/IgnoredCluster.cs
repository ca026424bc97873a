using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>
/// A command for the local node cannot use the cluster that a variable names. It runs only if both are the same.
/// </summary>
internal static class IgnoredCluster
{
    /// <summary>It asks only the local node, and never repeats the variable, which may hold a secret.</summary>
    /// <exception cref="UsageException">The local node may belong to another cluster.</exception>
    public static async Task CheckAsync(CtlContext context)
    {
        if (context.Settings.IgnoredVariable is not { } name) return;
        try
        {
            await using var client = await context.ConnectAsync();
            var members = (await client.Admin.TopologyAsync(cancellation: context.Interrupted)).Members;
            if (members.Count == 0) return;
            if (ConnectionSource.Find(context.Streams.Environment) is { } named
                && IsSame(named, client.Credentials?.Cluster, members.Select(member => member.Address)))
                return;
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            // A node without a cluster is no other cluster, and the command reports a node that is down.
            return;
        }
        catch (FormatException)
        {
            // A variable that cannot be read may have meant any cluster.
        }

        throw new UsageException(
            $"this command works only on the local node, but {name} seems to name another cluster. "
            + $"Nothing was changed. Run it on a member of that cluster, or unset {name} for the local one");
    }

    /// <summary>The addresses count, too, because a connection string may be older than the cluster key.</summary>
    public static bool IsSame(KvClientOptions named, KeyPin? key, IEnumerable<string> members) =>
        (named.Credentials is { } credentials && credentials.Cluster == key)
        || members.Any(member => named.Endpoints.Any(endpoint => endpoint == member || IsLocal(endpoint, member)));

    private static bool IsLocal(string endpoint, string member) =>
        HostPort.TryParse(endpoint, out var named) && HostPort.TryParse(member, out var own)
        && named.IsLoopback && named.Port == own.Port;
}
