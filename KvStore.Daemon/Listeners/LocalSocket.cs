using System.Net.Sockets;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>The Unix socket through which root and the node's group reach it, whatever the network configuration is.</summary>
internal static class LocalSocket
{
    private const int Backlog = 128;

    /// <summary>Listens on the path, and replaces the socket file of an earlier process. Disposing the socket deletes the file.</summary>
    /// <exception cref="ConfigException">The path is too long for a socket.</exception>
    /// <exception cref="AddressException">The socket cannot be made now.</exception>
    public static Socket Listen(string path)
    {
        var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            // A killed process leaves its file behind. No other process uses it, because this one has locked the data directory.
            File.Delete(path);
            listener.Bind(NodeAddress.Parse(path));

            // No client can connect before the socket listens, so the umask does not matter.
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite);
            listener.Listen(Backlog);
            return listener;
        }
        catch (Exception e)
        {
            listener.Dispose();
            var setting = Settings.DataDirectory;
            if (e is FormatException)
                throw new ConfigException($"cannot create the Unix socket: {e.Message}; set a shorter path with {setting.Key} ({setting.Flag})");
            if (e is SocketException or IOException or UnauthorizedAccessException) throw new AddressException($"cannot listen on {path}: {e.Message}");
            throw;
        }
    }

    /// <summary>Deletes the socket file, for a process that exits without disposing the socket.</summary>
    public static void Delete(string path)
    {
        try
        {
            File.Delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Then this process has not made it either.
        }
    }
}
