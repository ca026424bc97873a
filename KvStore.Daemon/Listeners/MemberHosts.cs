using System.Net;
using KvStore.Core.Node.Runtime;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Decides against which host a new connection counts. A member counts as a host of its own, because with IPv6 a whole network counts as one.
/// </summary>
internal sealed class MemberHosts
{
    private readonly Dictionary<IPAddress, ulong> _hosts = [];

    /// <param name="addresses">The members' addresses. Names are not resolved.</param>
    public MemberHosts(IEnumerable<string> addresses)
    {
        foreach (var (index, address) in addresses.Index())
            if (IPEndPoint.TryParse(address, out var at)) _hosts.TryAdd(at.Address, ulong.MaxValue - (ulong)index);
    }

    /// <param name="remote">Null for the local socket.</param>
    public (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote) =>
        remote is not null && _hosts.TryGetValue(remote.Address, out var host) ? (host, true) : (ClientAddress.Of(remote).Host, false);
}
