using System.Security.Cryptography;

namespace KvStore.Protocol.Client;

/// <summary>The ids that a client chooses for its leases and watches.</summary>
internal static class RandomId
{
    /// <summary>Returns 63 random bits. The id is never 0.</summary>
    public static ulong Next() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
}
