using System.Runtime.CompilerServices;

namespace KvStore.Protocol.Client;

/// <summary>The ids that a client chooses for its writes, leases and watches.</summary>
internal static class RandomId
{
    /// <summary>Returns 63 random bits. The id is never 0.</summary>
    public static ulong Next() => NextBits() | 1;

    /// <summary>Returns 64 bits from the kernel's secure generator.</summary>
    /// <remarks>
    /// RandomNumberGenerator would load OpenSSL, which takes milliseconds and which a connection without TLS does not need. The fixed bits of a GUID lie at
    /// different places in its two halves, so each bit of the result is random.
    /// </remarks>
    public static ulong NextBits()
    {
        var bits = Unsafe.BitCast<Guid, UInt128>(Guid.NewGuid());
        return (ulong)bits ^ (ulong)(bits >> 64);
    }
}
