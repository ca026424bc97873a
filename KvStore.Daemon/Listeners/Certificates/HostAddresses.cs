using System.Net;
using System.Net.NetworkInformation;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>What the kernel knows about this host.</summary>
internal static class HostAddresses
{
    /// <summary>The host name, and the addresses of all interfaces except link-local ones.</summary>
    public static string[] WithName()
    {
        try
        {
            var addresses = NetworkInterface.GetAllNetworkInterfaces()
                .SelectMany(card => card.GetIPProperties().UnicastAddresses.Select(unicast => unicast.Address))
                .Where(address => !address.IsIPv6LinkLocal);
            return [Dns.GetHostName(), Environment.MachineName, .. addresses.Select(address => address.ToString())];
        }
        catch (NetworkInformationException)
        {
            // A sandbox may forbid netlink sockets.
            return [Dns.GetHostName(), Environment.MachineName];
        }
    }
}
