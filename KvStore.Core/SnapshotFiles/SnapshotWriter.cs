using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Writes a snapshot file from its start to its end. One thread at a time.</summary>
internal sealed class SnapshotWriter
{
    private readonly Stream _output;
    private ulong _checksum;

    /// <exception cref="IOException">The stream takes no more.</exception>
    public SnapshotWriter(Stream output, SnapshotHead head)
    {
        _output = output;
        output.Write(SnapshotBlock.Magic);
        Write(SnapshotBlockKind.Head, head.Write);
    }

    private delegate void BodyWriter(ref WireWriter writer);

    /// <summary>How many bytes have been written.</summary>
    public long Position { get; private set; } = SnapshotBlock.Magic.Length;

    /// <param name="part">From <see cref="SnapshotPart.Pack"/>. It can be used again afterwards.</param>
    /// <exception cref="IOException">The stream takes no more.</exception>
    public void Append(FrameBuffer part) => Write(SnapshotBlockKind.Records, part);

    /// <exception cref="IOException">The stream takes no more.</exception>
    public void AppendTokens(SnapshotTokens tokens) => Write(SnapshotBlockKind.Tokens, tokens.Write);

    /// <summary>Makes the file an increment. Call it before anything is appended.</summary>
    /// <param name="previous">The id of the previous file of the chain.</param>
    internal void Follow(UInt128 previous) =>
        Write(SnapshotBlockKind.Previous, (ref WireWriter writer) => writer.UInt128(previous));

    /// <summary>Writes the last block, which completes the snapshot.</summary>
    /// <exception cref="IOException">The stream takes no more.</exception>
    public void Complete(SnapshotEnd end) => Write(SnapshotBlockKind.End, end.Write);

    private void Write(SnapshotBlockKind kind, BodyWriter body)
    {
        using var block = new FrameBuffer();
        block.GetSpan(SnapshotBlock.HeadBytes);
        block.Advance(SnapshotBlock.HeadBytes);
        var writer = new WireWriter(block);
        body(ref writer);
        writer.Complete();
        Write(kind, block);
    }

    private void Write(SnapshotBlockKind kind, FrameBuffer block)
    {
        _checksum = SnapshotBlock.Seal(block.From(0), kind, _checksum);
        _output.Write(block.Written);
        Position += block.Written.Length;
    }
}
