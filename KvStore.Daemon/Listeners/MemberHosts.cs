using System.Net;
using KvStore.Daemon.Listeners.Native;

namespace KvStore.Daemon.Listeners;

/// <summary>Says whose limits a new connection uses. A member has its own, because with IPv6 a whole network counts as one host.</summary>
internal sealed class MemberHosts
{
    private readonly Dictionary<IPAddress, ulong> _hosts = [];

    /// <param name="addresses">Of the members. Names are not resolved.</param>
    public MemberHosts(IEnumerable<string> addresses)
    {
        foreach (var (index, address) in addresses.Index())
            if (IPEndPoint.TryParse(address, out var at)) _hosts.TryAdd(at.Address, ulong.MaxValue - (ulong)index);
    }

    /// <param name="remote">Null: the local socket.</param>
    public (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote) =>
        remote is not null && _hosts.TryGetValue(remote.Address, out var host) ? (host, true) : (ClientSession.AddressOf(remote).Host, false);
}
