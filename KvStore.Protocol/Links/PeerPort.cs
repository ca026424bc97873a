using System.Net;
using System.Net.Sockets;

namespace KvStore.Protocol.Links;

/// <summary>Lets a listener tell a node from the clients on that node's host, before it has read a byte.</summary>
/// <remarks>
/// Linux takes the source ports of bind(2) and of connect(2) from different halves of its range: the odd and the even
/// ports. Nodes bind, and clients do not. This is only a hint for fair queueing, and grants no right. If a NAT changes
/// the port, a node shares its limits with half of its host's clients.
/// </remarks>
internal static class PeerPort
{
    /// <summary>Chooses the source port of a socket that will connect to another node.</summary>
    public static void Bind(Socket socket) => socket.Bind(
        new IPEndPoint(socket.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Any : IPAddress.IPv6Any, 0));

    /// <summary>Returns one number for each half of a host. Its range decides which half nodes use.</summary>
    public static ulong Separate(ulong host, int sourcePort) => host ^ ((ulong)(sourcePort & 1) << 63);
}
