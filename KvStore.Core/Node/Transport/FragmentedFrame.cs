using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Transport;

/// <summary>A frame on its way through a <see cref="FragmentQueue"/>. Its body has two parts, so that a large entry need not be copied behind its head.</summary>
/// <param name="type">Of the frame, not of its pieces.</param>
/// <param name="requestId">Of the frame.</param>
/// <param name="client">For whom it is. Null: for the node itself.</param>
/// <param name="head">Nobody changes it before the frame is released.</param>
/// <param name="rest">As the head.</param>
/// <param name="rented">What is returned when the frame is not needed any more.</param>
internal sealed class FragmentedFrame(
    PeerFrame type, ulong requestId, ClientAddress? client, ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> rest = default, PooledBytes? rented = null)
{
    public (PeerFrame Type, ulong RequestId) Name => (type, requestId);

    public ClientAddress? Client => client;

    /// <summary>Given when the first piece leaves.</summary>
    public ulong Number { get; set; }

    public int Length { get; } = head.Length + rest.Length;

    public int Sent { get; set; }

    public int Received { get; set; }

    public bool IsSent => Sent == Length;

    /// <summary>Fills a piece with the bytes after those that were sent.</summary>
    public void CopyNext(Span<byte> fragment)
    {
        var fromHead = Math.Clamp(head.Length - Sent, 0, fragment.Length);
        if (fromHead > 0) head.Span.Slice(Sent, fromHead).CopyTo(fragment);
        if (fromHead < fragment.Length) rest.Span.Slice(Sent + fromHead - head.Length, fragment.Length - fromHead).CopyTo(fragment[fromHead..]);
    }

    public void Release() => rented?.Release();
}
