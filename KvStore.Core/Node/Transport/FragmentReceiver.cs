using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// Assembles the frames that a peer's <see cref="FragmentSender"/> sends in fragments. There is one frame per peer at a time, so the largest frame limits
/// the memory. Any thread.
/// </summary>
/// <param name="transport">Sends the acknowledgements.</param>
/// <param name="deliver">
/// Gets each whole frame, and releases it. A Raft frame comes in an array that the receiver may keep, with spare bytes at its end for the WAL's trailer.
/// </param>
internal sealed class FragmentReceiver(IPeerTransport transport, Action<NodeId, PeerFrame, ulong, PooledBytes> deliver)
{
    private readonly Dictionary<NodeId, Assembly> _assemblies = [];
    private readonly Lock _gate = new();

    private sealed class Assembly(ulong number, PeerFrame type, int length)
    {
        public ulong Number => number;

        public PeerFrame Type => type;

        /// <summary>Null once it was delivered.</summary>
        public byte[]? Bytes { get; set; } = type == PeerFrame.Raft
            ? GC.AllocateUninitializedArray<byte>(length + WalWriteBuffer.SpaceBehindLarge)
            : FrameMemory.Rent(length);

        public int Length => length;

        public int Received { get; set; }
    }

    /// <summary>Takes a fragment. If it is not the next fragment of the newest frame, it belongs to a lost frame, and is ignored.</summary>
    public void Receive(NodeId from, ulong number, ReadOnlySpan<byte> fragment)
    {
        if (fragment.Length <= FragmentSender.HeadBytes) return;
        var type = (PeerFrame)fragment[0];
        var requestId = BinaryPrimitives.ReadUInt64LittleEndian(fragment[1..]);
        var length = BinaryPrimitives.ReadUInt32LittleEndian(fragment[9..]);
        var offset = BinaryPrimitives.ReadUInt32LittleEndian(fragment[13..]);
        var bytes = fragment[FragmentSender.HeadBytes..];
        if (type is not (PeerFrame.Raft or PeerFrame.Forward or PeerFrame.ForwardReply or PeerFrame.Merge)) return;
        if (length > Limits.FrameBytes || offset > length || bytes.Length > length - offset) return;
        if (Take(from, number, type, (int)length, (int)offset, bytes, out var received) is { } whole)
            deliver(from, type, requestId, type == PeerFrame.Raft ? PooledBytes.Of(whole, (int)length) : PooledBytes.Rented(whole, (int)length));
        Span<byte> ack = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(ack, (uint)received);
        transport.TrySend(from, PeerLane.Bulk, PeerFrame.FragmentAck, number, ack);
    }

    /// <summary>The bulk lane to a peer is down, so the current frame will not be completed.</summary>
    public void OnPeerLost(NodeId peer)
    {
        lock (_gate) _assemblies.Remove(peer);
    }

    /// <summary>Returns the whole frame once, when its last fragment has arrived.</summary>
    private byte[]? Take(NodeId from, ulong number, PeerFrame type, int length, int offset, ReadOnlySpan<byte> bytes, out int received)
    {
        lock (_gate)
        {
            received = 0;
            var assembly = _assemblies.GetValueOrDefault(from);
            if (assembly is null || number > assembly.Number)
            {
                if (offset != 0) return null;
                _assemblies[from] = assembly = new Assembly(number, type, length);
            }

            if (number != assembly.Number) return null;
            received = assembly.Received;
            if (offset != received || assembly.Bytes is not { } whole || assembly.Length != length || assembly.Type != type) return null;
            bytes.CopyTo(whole.AsSpan(offset));
            received = assembly.Received += bytes.Length;
            if (received < length) return null;
            assembly.Bytes = null;
            return whole;
        }
    }
}
