using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Finds the address at which the other nodes and the clients reach this node.</summary>
internal static class OwnAddress
{
    /// <summary>No host has these addresses (RFC 5737, RFC 3849), so the route to them is the default route.</summary>
    private static readonly string[] s_outside = ["192.0.2.1", "2001:db8::1"];

    private static readonly TimeSpan s_localConnectTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Returns the address that the operator names, else the configured one, else the source address of the route to other hosts.</summary>
    /// <param name="named">HOST or HOST:PORT. Empty if the operator names none.</param>
    /// <param name="towards">A host that must reach this node. Null stands for any host.</param>
    /// <returns>Null if <paramref name="named"/> is no address, or if the system has no route by which others could reach the port.</returns>
    public static HostPort? Of(string named, KvdConfig config, string? towards)
    {
        if (named.Length > 0) return ListenAddress.TryParse(named, config.Listen.Port, out var whole) ? whole : null;
        if (config.Advertise is { } advertised) return advertised;

        // A port at 0.0.0.0 is open for IPv4 alone, one at [::] for both.
        var family = config.ListenOn.AddressFamily == AddressFamily.InterNetwork ? AddressFamily.InterNetwork : AddressFamily.Unspecified;
        return (towards is null ? s_outside : [towards]).SelectMany(host => AddressesOf(host, family))
            .Select(SourceTowards).FirstOrDefault(address => address is not null) is { } source
            ? new HostPort($"{source}", config.Listen.Port)
            : towards is null && OnlyOne(family) is { } only ? new HostPort($"{only}", config.Listen.Port) : null;
    }

    /// <summary>
    /// Explains why no other node could reach this one at an address, with the remedy. Returns an empty string if no problem is known. An address that this
    /// host does not have may lead here through NAT.
    /// </summary>
    public static async Task<string> FaultOfAsync(HostPort address, KvdConfig config)
    {
        var isName = !IPAddress.TryParse(address.Host, out var literal) && !address.IsLoopback;
        if (literal is not null && IsAny(literal)) return $"{address} is no address that other nodes can connect to: name an address of this host";

        // Debian gives a host's own name a loopback address. Other hosts get another answer.
        var resolved = (await AddressesOfAsync(address.Host)).Where(each => !isName || !IPAddress.IsLoopback(each)).ToList();
        foreach (var each in resolved)
            if (ListensAt(each, address.Port, config.ListenOn) || !IsOfThisHost(each) || await IsForwardedAsync(new IPEndPoint(each, address.Port))) return "";
        if (resolved.Count == 0) return "";
        var all = resolved.Exists(each => each.AddressFamily == AddressFamily.InterNetwork) ? "0.0.0.0" : "[::]";
        return $"this node does not listen at {address}, because network.listen is {config.Listen}: "
            + $"name another address, or set listen = {all}:{address.Port} and restart kvd";
    }

    private static bool IsAny(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    private static bool ListensAt(IPAddress address, int port, IPEndPoint listen) => port == listen.Port
        && (listen.Address.Equals(address) || listen.Address.Equals(IPAddress.IPv6Any)
            || (listen.Address.Equals(IPAddress.Any) && address.AddressFamily == AddressFamily.InterNetwork));

    private static bool IsOfThisHost(IPAddress address) => IPAddress.IsLoopback(address) || address.Equals(SourceTowards(address));

    /// <summary>A proxy or a tunnel on this host may listen there instead. Only a refusal proves that none does.</summary>
    private static async Task<bool> IsForwardedAsync(IPEndPoint address)
    {
        using var limit = new CancellationTokenSource(s_localConnectTimeout);
        try
        {
            using var probe = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await probe.ConnectAsync(address, limit.Token);
            return true;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            return failure is OperationCanceledException;
        }
    }

    /// <summary>A private network may have no default route.</summary>
    private static IPAddress? OnlyOne(AddressFamily family)
    {
        var all = NetworkInterface.GetAllNetworkInterfaces()
            .Where(card => card is { OperationalStatus: OperationalStatus.Up, NetworkInterfaceType: not NetworkInterfaceType.Loopback })
            .SelectMany(card => card.GetIPProperties().UnicastAddresses.Select(unicast => unicast.Address))
            .Where(address => !address.IsIPv6LinkLocal && (family == AddressFamily.Unspecified || address.AddressFamily == family)).ToList();
        return all.Count == 1 ? all[0] : null;
    }

    private static IEnumerable<IPAddress> AddressesOf(string host, AddressFamily family) =>
        AddressesOfAsync(host).GetAwaiter().GetResult().Where(address => family == AddressFamily.Unspecified || address.AddressFamily == family);

    private static async Task<IReadOnlyList<IPAddress>> AddressesOfAsync(string host)
    {
        try
        {
            return await DnsCache.Shared.ResolveAsync(host, CancellationToken.None);
        }
        catch (SocketException)
        {
            return [];
        }
    }

    /// <summary>Connecting a datagram socket sends nothing. It only chooses the route, and with it the source address.</summary>
    private static IPAddress? SourceTowards(IPAddress other)
    {
        try
        {
            using var probe = new Socket(other.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            probe.Connect(other, 9);
            return ((IPEndPoint)probe.LocalEndPoint!).Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
