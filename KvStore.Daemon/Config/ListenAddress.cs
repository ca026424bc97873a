using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Config;

/// <summary>The address that is bound for a listener, where people may write a name.</summary>
internal static class ListenAddress
{
    /// <summary>Parses HOST or HOST:PORT. An IPv6 address without a port needs no brackets.</summary>
    public static bool TryParse(string text, int defaultPort, out HostPort address) => HostPort.TryParse(text, out address)
        || HostPort.TryParse($"{text}:{defaultPort}", out address) || HostPort.TryParse($"[{text}]:{defaultPort}", out address);

    private const string Remedy = "write an IP address of this host, or 0.0.0.0 for all of them";

    /// <param name="resolve">Asks the system for the addresses of a name.</param>
    /// <exception cref="AddressException">The name has no address now, or only one that leads nowhere from other hosts.</exception>
    public static IPEndPoint Of(ConfigValue value, HostPort written, Func<string, IPAddress[]> resolve)
    {
        var isName = false;
        if (!IPAddress.TryParse(written.Host, out var address))
        {
            isName = written.Host != "localhost";
            address = isName ? Resolve(value, written.Host, resolve) : IPAddress.Loopback;
        }

        // Debian gives a host's own name the address 127.0.1.1 in /etc/hosts, and systemd gives it 127.0.0.2 until the network is up. The node would look
        // healthy but be unreachable.
        if (isName && IPAddress.IsLoopback(address))
        {
            throw new AddressException(
                $"{value.Setting.Key} = {written} (from {value.Place}) is {address} on this host, where no other host reaches it: "
                + "the network is not up yet, or /etc/hosts says so",
                Remedy);
        }

        return new IPEndPoint(address, written.Port);
    }

    private static IPAddress Resolve(ConfigValue value, string name, Func<string, IPAddress[]> resolve)
    {
        try
        {
            var addresses = resolve(name);
            return Array.Find(addresses, a => !IPAddress.IsLoopback(a)) ?? addresses[0];
        }
        catch (SocketException e)
        {
            throw new AddressException($"{value.Setting.Key} = {value.Text} (from {value.Place}): the name {name} does not resolve: {e.Message}", Remedy);
        }
    }
}
