using System.Net;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Decides against which host a new connection counts. A member counts as a host of its own, because with IPv6 a whole network counts as one.
/// Each host counts twice, so that its clients do not crowd out its node (<see cref="PeerPort"/>).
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
    public (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote)
    {
        if (remote is null) return default;
        var isMember = _hosts.TryGetValue(remote.Address, out var host);
        return (PeerPort.Separate(isMember ? host : ClientAddress.Of(remote).Host, remote.Port), isMember);
    }
}
