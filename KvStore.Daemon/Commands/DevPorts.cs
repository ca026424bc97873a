using System.Net;
using System.Net.Sockets;
using KvStore.Daemon.Config;
using KvStore.Daemon.Input;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Commands;

/// <summary>The addresses of the nodes of `kvd dev`. They follow from the first one, or are free ports if its port is 0.</summary>
internal sealed class DevPorts(HostPort first) : IDisposable
{
    private const int PortsPerNode = 10;
    private const int HttpOffset = 1;
    private const int ApiOffset = 2;
    private const int EtcdOffset = 3;

    private readonly List<Socket> _reserved = [];

    /// <exception cref="UsageException">The text is no address with room for all ports, or is not loopback although it must be.</exception>
    public static HostPort FirstOf(string listen, int nodes, bool isInsecure = false)
    {
        var takesFree = listen.EndsWith(":0", StringComparison.Ordinal);
        if (!HostPort.TryParse(takesFree ? $"{listen}1" : listen, out var first)) throw new UsageException($"--listen {listen} is not HOST:PORT");
        if (takesFree) first = first with { Port = 0 };
        if (!first.IsLoopback && !isInsecure)
            throw new UsageException(
                $"--listen {listen}: a development cluster is local only, because it has no TLS and no tokens. "
                + $"Use a loopback address, such as 127.0.0.1:{first.Port}. In a container, add --insecure");
        if (first.Port + (PortsPerNode * (nodes - 1)) + EtcdOffset is > ushort.MaxValue and var last)
            throw new UsageException($"--listen {listen}: {nodes} nodes would need ports up to {last}. Use a lower port");
        return first;
    }

    /// <summary>The address at which this host reaches a listener. For a wildcard it is loopback, which stays when a container gets another address.</summary>
    public static HostPort LocalOf(HostPort listener) =>
        listener with { Host = listener.Host switch { "0.0.0.0" => "127.0.0.1", "::" => "::1", var host => host } };

    /// <param name="number">Counts from 0.</param>
    /// <param name="known">The address of this node in an existing cluster. If all members took other free ports, none would find another.</param>
    /// <exception cref="AddressException">This host does not have the address.</exception>
    public (HostPort Listen, HostPort Http, HostPort Api) Of(int number, string? known)
    {
        if (first.Port == 0) return (HostPort.TryParse(known ?? "", out var kept) ? first with { Port = kept.Port } : Reserve(), Reserve(), Reserve());
        var port = first.Port + (PortsPerNode * number);
        return (first with { Port = port }, first with { Port = port + HttpOffset }, first with { Port = port + ApiOffset });
    }

    /// <summary>The address of a node's etcd listener.</summary>
    public HostPort EtcdOf(int number) => first.Port == 0 ? Reserve() : first with { Port = first.Port + (PortsPerNode * number) + EtcdOffset };

    public void Dispose()
    {
        foreach (var socket in _reserved) socket.Dispose();
    }

    /// <summary>
    /// Binds a free port without listening. The kernel then gives it to no other process that asks for a free one. The node can still bind it, because .NET
    /// sets SO_REUSEADDR on both sockets.
    /// </summary>
    private HostPort Reserve()
    {
        var address = IPAddress.TryParse(first.Host, out var written) ? written : IPAddress.Loopback;
        try
        {
            var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            _reserved.Add(socket);
            socket.Bind(new IPEndPoint(address, 0));
            return first with { Port = ((IPEndPoint)socket.LocalEndPoint!).Port };
        }
        catch (SocketException e)
        {
            throw new AddressException($"cannot listen on {first}: {e.Message}", "--listen sets another address");
        }
    }
}
