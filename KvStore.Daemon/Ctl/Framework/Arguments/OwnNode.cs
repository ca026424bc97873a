namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The local node, which is the default endpoint.</summary>
internal static class OwnNode
{
    /// <summary>
    /// The socket on which the service listens for root and the group kvd. Secrets such as an invitation are sent only there, because any user can bind the
    /// node's TCP address while the service is down.
    /// </summary>
    private const string SocketPath = "/run/kvd/kvd.sock";

    private const string Address = "127.0.0.1:7400";

    /// <summary>Its local socket if this user may open that, whether the service runs or not. Else its usual address.</summary>
    public static string Endpoint(string socketPath = SocketPath) => MayLookInto(Path.GetDirectoryName(socketPath)!) ? Socket(socketPath) : Address;

    /// <summary>The socket of kvd.service. If that is missing, the socket of the first instance of kvd@.service that runs.</summary>
    public static string Socket(string socketPath = SocketPath)
    {
        var (directory, name) = (Path.GetDirectoryName(socketPath)!, Path.GetFileName(socketPath));
        if (File.Exists(socketPath) || !MayLookInto(directory)) return socketPath;

        // For a user without access, the error then names the permissions, and not a missing socket.
        var instance = Directory.GetDirectories(directory).Order(StringComparer.Ordinal)
            .FirstOrDefault(instance => File.Exists(Path.Combine(instance, name)) || !MayLookInto(instance));
        return Path.Combine(instance ?? directory, name);
    }

    private static bool MayLookInto(string directory)
    {
        try
        {
            return Directory.Exists(directory) && Directory.GetFiles(directory) is not null;
        }
        catch (UnauthorizedAccessException)
        {
            return false;
        }
    }
}
