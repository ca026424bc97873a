using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Links;

/// <summary>Where a node can be reached: a <see cref="HostPort"/>, or the path of its local socket, which is known by a slash.</summary>
internal static class NodeAddress
{
    /// <summary>The limit of Linux (sun_path, without the last zero).</summary>
    private const int LongestPathBytes = 107;

    public static bool IsPath(string address) => address.Contains('/');

    /// <exception cref="FormatException">Neither host and port, nor a path that a socket can have.</exception>
    public static EndPoint Parse(string address)
    {
        // The usual error would repeat the secret.
        if (address.Contains("kvd://", StringComparison.Ordinal))
            throw new FormatException("a kvd:// connection string is not an address: KvClient.ConnectAsync takes it as a whole");
        if (IsPath(address)) return FaultOfPath(address) is { Length: > 0 } fault ? throw new FormatException(fault) : new UnixDomainSocketEndPoint(address);
        return HostPort.TryParse(address, out var host)
            ? host.ToEndPoint()
            : throw new FormatException($"'{SecretMask.Hide(address)}' is not host:port, or [address]:port for IPv6");
    }

    /// <summary>What is wrong with the path of a socket; empty if nothing is.</summary>
    public static string FaultOfPath(string path) => Encoding.UTF8.GetByteCount(path) is > LongestPathBytes and var bytes
        ? $"'{SecretMask.Hide(path)}' has {bytes} bytes, the path of a socket at most {LongestPathBytes}"
        : "";
}
