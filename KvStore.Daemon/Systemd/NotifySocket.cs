using System.Net.Sockets;
using System.Text;

namespace KvStore.Daemon.Systemd;

/// <summary>The socket of sd_notify(3), which takes datagrams of KEY=VALUE lines.</summary>
internal sealed class NotifySocket : IDisposable
{
    public const string Variable = "NOTIFY_SOCKET";

    private const int LongestPath = 107;

    private readonly UnixDomainSocketEndPoint _address;

    /// <summary>The socket stays open, because the process may run out of descriptors later, and systemd would then kill it.</summary>
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);

    // "@name" is a name in the abstract space, which the kernel writes with a leading zero byte.
    private NotifySocket(string name) => _address = new UnixDomainSocketEndPoint(name[0] == '@' ? '\0' + name[1..] : name);

    /// <param name="name">The value of <see cref="Variable"/>.</param>
    /// <returns>Null if it names no socket.</returns>
    public static NotifySocket? Open(string? name) =>
        name is ['/' or '@', _, ..] && Encoding.UTF8.GetByteCount(name) <= LongestPath ? new NotifySocket(name) : null;

    /// <param name="rights">See <see cref="Datagram.Rights"/>.</param>
    /// <returns>Why the message could not be sent, or null.</returns>
    public string? Send(string message, ReadOnlySpan<byte> rights = default)
    {
        try
        {
            Datagram.Send(_socket, _address.Serialize(), Encoding.UTF8.GetBytes(message), rights);
            return null;
        }
        catch (ObjectDisposedException)
        {
            // The socket was disposed while the last message was in flight.
            return null;
        }
        catch (SocketException e)
        {
            return e.Message;
        }
    }

    public void Dispose() => _socket.Dispose();
}
