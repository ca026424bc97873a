using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// A frame on its way through a <see cref="FragmentQueue"/>. Its body has two parts, so that a large entry need not be copied behind its head.
/// </summary>
/// <param name="type">The type of the whole frame.</param>
/// <param name="requestId">The request id of the whole frame.</param>
/// <param name="client">The client that the frame is for. Null if it is the node's own.</param>
/// <param name="head">The first part of the body. It must not change before the frame is released.</param>
/// <param name="rest">The second part, under the same rule.</param>
/// <param name="rented">The buffer to return when the frame is released.</param>
internal sealed class FragmentedFrame(
    PeerFrame type, ulong requestId, ClientAddress? client, ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> rest = default, PooledBytes? rented = null)
{
    public (PeerFrame Type, ulong RequestId) Name => (type, requestId);

    public ClientAddress? Client => client;

    /// <summary>The sequence number, which is assigned when the first fragment is sent.</summary>
    public ulong Number { get; set; }

    public int Length { get; } = head.Length + rest.Length;

    public int Sent { get; set; }

    public int Received { get; set; }

    public bool IsSent => Sent == Length;

    /// <summary>Fills a fragment with the bytes after those that were sent.</summary>
    public void CopyNext(Span<byte> fragment)
    {
        var fromHead = Math.Clamp(head.Length - Sent, 0, fragment.Length);
        if (fromHead > 0) head.Span.Slice(Sent, fromHead).CopyTo(fragment);
        if (fromHead < fragment.Length) rest.Span.Slice(Sent + fromHead - head.Length, fragment.Length - fromHead).CopyTo(fragment[fromHead..]);
    }

    public void Release() => rented?.Release();
}
