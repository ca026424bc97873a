using System.Buffers.Binary;
using System.Net;

namespace KvStore.Core.Node.Runtime;

/// <summary>A client's position in a <see cref="FairQueue"/>. The default value stands for the node itself and all clients of its local socket.</summary>
/// <param name="Host">An IPv4 address, or the first half of an IPv6 address, because one host can have all addresses that begin with it.</param>
/// <param name="Port">The remote port, which identifies the connection.</param>
internal readonly record struct ClientAddress(ulong Host, ushort Port)
{
    /// <param name="remote">Null for the local socket.</param>
    public static ClientAddress Of(IPEndPoint? remote)
    {
        if (remote is null) return default;
        var bytes = remote.Address.GetAddressBytes();
        var host = bytes.Length == sizeof(uint) ? BinaryPrimitives.ReadUInt32BigEndian(bytes) : BinaryPrimitives.ReadUInt64BigEndian(bytes);
        return new ClientAddress(host, (ushort)remote.Port);
    }
}
