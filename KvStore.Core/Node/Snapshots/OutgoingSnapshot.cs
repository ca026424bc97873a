using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Snapshots;

/// <summary>A Raft snapshot that is queued or in flight. <see cref="SnapshotTransfer"/> describes its frames.</summary>
internal sealed class OutgoingSnapshot
{
    /// <summary>A larger chunk, which has one large value, goes in several parts. So no stream is silent for long, however low the rate limit is.</summary>
    private const int PartBytes = 256 << 10;

    /// <summary>With its last key, a chunk still fits into a part.</summary>
    private const int ChunkBytes = PartBytes - (8 << 10);

    private readonly ByteBuffer _block = new();
    private int _blockSent;

    /// <summary>The first block, the header, is not compressed.</summary>
    private byte _endOfBlock = SnapshotTransfer.EndOfBlock;
    private bool _hasMore = true;

    public required PartitionStore Store { get; init; }

    public required NodeId Node { get; init; }

    public required ReplicaId To { get; init; }

    /// <summary>
    /// The receiver needs no snapshot if it has applied this entry. Null means that it is corrupt, and needs one unless it has applied more than the sender.
    /// </summary>
    public required LogIndex? Needed { get; set; }

    public PartitionId Partition => Store.Id;

    public (PartitionId, NodeId) Key => (Store.Id, Node);

    /// <summary>When the receiver may be asked, in ns since boot.</summary>
    public long NotBeforeNs { get; set; }

    public ulong Stream { get; private set; }

    public long LastAckNs { get; set; }

    /// <summary>The receiver's applied index after a successful transfer.</summary>
    public LogIndex Index { get; private set; }

    /// <summary>The pinned state. It is null until the receiver has accepted the offer.</summary>
    public PartitionExport? Export { get; private set; }

    /// <summary>How many parts were sent.</summary>
    public uint Sent { get; private set; }

    /// <summary>The number of the part that the receiver wants next.</summary>
    public uint Wanted { get; set; }

    public bool IsPaused { get; set; }

    /// <summary>Whether all parts were sent, or the stream was aborted.</summary>
    public bool HasEnded { get; set; }

    /// <summary>Writes the offer to the receiver.</summary>
    public void WriteBegin(ulong stream, ByteBuffer frame)
    {
        Stream = stream;
        Index = Needed ?? Store.Applied.Index;
        var wire = new WireWriter(frame);
        wire.UInt16(Partition.Value);
        wire.UInt64(To.Value);
        wire.UInt64(Index.Value);
        wire.UInt64((ulong)Store.EstimateBytes());
        wire.Complete();
    }

    /// <summary>Pins the applied state, and writes the first block, which describes it.</summary>
    public void Open()
    {
        Export = Store.BeginExport();
        var state = Export.State;
        Index = state.Index;
        var wire = new WireWriter(_block);
        wire.UInt64(state.Index.Value);
        wire.UInt64(state.Term.Value);
        wire.UInt64(state.LogTime);
        wire.Bytes(Export.Configuration);
        wire.Complete();
    }

    /// <summary>Writes the next part, and returns how many bytes of the snapshot it holds. May block on the disk.</summary>
    /// <remarks>Compressed chunks are about as large as their tables, from which a plan predicts a move.</remarks>
    public int WritePart(ByteBuffer frame)
    {
        if (_blockSent == _block.Length)
        {
            _block.Clear();
            _blockSent = 0;
            _hasMore = Export!.Read(_block, ChunkBytes);
            _endOfBlock = SnapshotTransfer.EndOfCompressedBlock;
            Compress();
        }

        var part = _block.Written[_blockSent..];
        if (part.Length > PartBytes) part = part[..PartBytes];
        _blockSent += part.Length;
        var isEnd = _blockSent == _block.Length;
        HasEnded = isEnd && !_hasMore;
        var wire = new WireWriter(frame);
        wire.UInt32(Sent++);
        wire.UInt8(isEnd ? _endOfBlock : (byte)0);
        wire.Bytes(part);
        wire.Complete();
        return part.Length;
    }

    private void Compress()
    {
        using var rental = SpareBuffers.Rent(out var scratch);
        var stored = scratch.Take(BlockCodec.MaxStoredBytes(_block.Length));
        var length = BlockCodec.Store(_block.Written, BlockKind.Data, compress: true, fileNumber: 0, offset: 0, stored).Length;
        _block.Clear();
        _block.Append(stored[..BlockCodec.MaxStoredBytes(length)]);
    }
}
