using System.Diagnostics.CodeAnalysis;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>Decodes what another node sent. A malformed body counts as an answer, too, because somebody waits for one.</summary>
internal static class PeerBody
{
    /// <param name="body">Of its frame.</param>
    /// <param name="decode">Throws <see cref="WireException"/> and nothing else.</param>
    /// <param name="value">What it says.</param>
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
