using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Decides against which host a new connection counts. A member counts as a host of its own, because with IPv6 a whole network counts as one.
/// Each host counts twice, so that its clients do not crowd out its node (<see cref="PeerPort"/>).
/// </summary>
internal sealed class MemberHosts
{
    private readonly ConcurrentDictionary<IPAddress, ulong> _hosts = [];

    /// <param name="addresses">The members' addresses. A name counts as soon as it is resolved.</param>
    public MemberHosts(IEnumerable<string> addresses, DnsCache? dns = null) => Resolved = Task.WhenAll(
        addresses.Select((address, index) => AddAsync(address, ulong.MaxValue - (ulong)index, dns ?? DnsCache.Shared)));

    public Task Resolved { get; }

    /// <param name="remote">Null for the local socket.</param>
    public (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote)
    {
        if (remote is null) return default;
        var isMember = _hosts.TryGetValue(remote.Address, out var host);
        return (PeerPort.Separate(isMember ? host : ClientAddress.Of(remote).Host, remote.Port), isMember);
    }

    private async Task AddAsync(string address, ulong host, DnsCache dns)
    {
        if (!HostPort.TryParse(address, out var at)) return;
        try
        {
            foreach (var resolved in await dns.ResolveAsync(at.Host, default)) _hosts.TryAdd(resolved, host);
        }
        catch (SocketException)
        {
            // The member counts like any other host. Its link reports the failed lookup.
        }
    }
}
