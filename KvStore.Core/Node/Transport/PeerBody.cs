using System.Diagnostics.CodeAnalysis;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>Decodes a body from another node without throwing. A malformed body must still complete the request that waits for it.</summary>
internal static class PeerBody
{
    /// <param name="body">The body of a frame.</param>
    /// <param name="decode">Throws <see cref="WireException"/> and nothing else.</param>
    /// <param name="value">The decoded message.</param>
    /// <returns>False if the body is malformed.</returns>
    public static bool TryRead<T>(ReadOnlySpan<byte> body, Func<ReadOnlySpan<byte>, T> decode, [MaybeNullWhen(false)] out T value)
    {
        try
        {
            value = decode(body);
            return true;
        }
        catch (WireException)
        {
            value = default;
            return false;
        }
    }
}
