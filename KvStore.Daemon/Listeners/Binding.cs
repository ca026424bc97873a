using System.Net;
using System.Net.Sockets;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>Opens a listening port, or explains why that fails.</summary>
internal static class Binding
{
    /// <summary>Returns a listening socket. The address [::] means all addresses of this host, also those of IPv4.</summary>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public static Socket Open(IPEndPoint address, int backlog)
    {
        var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (address.Address.Equals(IPAddress.IPv6Any)) listener.DualMode = true;
            listener.Bind(address);
            listener.Listen(backlog);
            return listener;
        }
        catch
        {
            listener.Dispose();
            throw;
        }
    }

    /// <exception cref="AddressException">The address cannot be bound now.</exception>
    public static T Listen<T>(HostPort written, IPEndPoint address, Setting setting, Func<IPEndPoint, T> listen)
    {
        try
        {
            return listen(address);
        }
        catch (SocketException e)
        {
            var what = e.SocketErrorCode switch
            {
                SocketError.AddressAlreadyInUse => $"another process listens there (ss -ltnp 'sport = :{address.Port}' names it)",
                SocketError.AddressNotAvailable => $"this host does not have the address {address.Address}, or not yet",
                SocketError.AccessDenied => "kvd may not use ports below 1024",
                _ => e.Message,
            };
            var allow = e.SocketErrorCode != SocketError.AccessDenied ? ""
                : ". To allow this one, type 'sudo systemctl edit kvd', and add [Service] "
                    + "AmbientCapabilities=CAP_NET_BIND_SERVICE and CapabilityBoundingSet=CAP_NET_BIND_SERVICE";
            throw new AddressException($"cannot listen on {written}: {what}", $"{setting.Key} ({setting.Flag}) sets another address{allow}");
        }
    }
}
