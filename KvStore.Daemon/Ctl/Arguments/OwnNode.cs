namespace KvStore.Daemon.Ctl.Arguments;

/// <summary>The local node, which is the default endpoint.</summary>
internal static class OwnNode
{
    /// <summary>
    /// The socket on which the service listens for root and the group kvd. Secrets such as an invitation are sent only there, because any user can bind the
    /// node's TCP address while the service is down.
    /// </summary>
    public const string SocketPath = "/run/kvd/kvd.sock";

    private const string Address = "127.0.0.1:7400";

    /// <summary>Its local socket if this user may open that, whether the service runs or not. Else its usual address.</summary>
    public static string Endpoint(string socketPath = SocketPath) => MayLookInto(Path.GetDirectoryName(socketPath)!) ? socketPath : Address;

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
