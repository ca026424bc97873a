using System.Buffers.Binary;
using KvStore.Protocol.Messages;

namespace KvStore.Core.SnapshotFiles;

/// <summary>
/// Reads the blocks of one snapshot file after another into one buffer, and verifies their checksums. It decodes no
/// block. It throws a <see cref="SnapshotException"/> if a file is corrupt or incomplete.
/// </summary>
internal sealed class SnapshotBlockReader
{
    private Stream _input = Stream.Null;
    private byte[] _block = new byte[SnapshotBlock.HeadBytes];
    private int _bodyBytes;
    private ulong _checksum;

    /// <summary>The range of offsets that covers any file.</summary>
    public static (long From, long To) AllBytes => (0, long.MaxValue);

    /// <summary>The offset of the next block.</summary>
    public long Position { get; private set; }

    /// <summary>Where the current block begins, and the checksum that seeds its own.</summary>
    public (long Position, ulong Seed) Place { get; private set; }

    /// <summary>The body of the current block, unless it was skipped.</summary>
    public ReadOnlySpan<byte> Body => _block.AsSpan(SnapshotBlock.HeadBytes, _bodyBytes);

    /// <summary>Reads a file to its end, and skips records as <see cref="Read"/> does.</summary>
    public void Verify(Stream input, (long From, long To) verified)
    {
        Begin(input);
        var kind = SnapshotBlockKind.Head;
        while (kind != SnapshotBlockKind.End) kind = Read(verified);
        RequireEndOfFile();
    }

    /// <summary>Moves to the head of a file.</summary>
    public void Begin(Stream input)
    {
        Span<byte> magic = stackalloc byte[SnapshotBlock.Magic.Length];
        (_input, _checksum, Position) = (input, 0, magic.Length);
        var count = input.ReadAtLeast(magic, magic.Length, throwOnEndOfStream: false);
        if (!SnapshotBlock.Magic.SequenceEqual(magic[..count])) throw new SnapshotException(RefusalOf(magic[..count]));
        if (Read(AllBytes) != SnapshotBlockKind.Head) throw Corrupt("the head is missing");
    }

    /// <summary>Makes the block at a <see cref="Place"/> the next one.</summary>
    public void Seek((long Position, ulong Seed) place)
    {
        (Position, _checksum) = place;
        _input.Position = place.Position;
    }

    /// <summary>Moves to the next block.</summary>
    /// <param name="verified">It skips a block of records that begins outside of these offsets.</param>
    public SnapshotBlockKind Read((long From, long To) verified)
    {
        var head = _block.AsSpan(0, SnapshotBlock.HeadBytes);
        if (!TryFill(head)) throw Incomplete();
        var checksum = BinaryPrimitives.ReadUInt64LittleEndian(head);
        var length = BinaryPrimitives.ReadUInt32LittleEndian(head[8..]);
        var kind = (SnapshotBlockKind)head[12];
        if (length > SnapshotBlock.MaxBodyBytes) throw Corrupt($"a block has {length} bytes");
        _bodyBytes = (int)length;
        var isVerified = Position >= verified.From && Position < verified.To;
        if (kind == SnapshotBlockKind.Records && !isVerified) Skip(length);
        else ReadBody(checksum);
        (Place, _checksum) = ((Position, _checksum), checksum);
        Position += SnapshotBlock.HeadBytes + length;
        return kind;
    }

    public void RequireEndOfFile()
    {
        if (_input.ReadByte() >= 0) throw Followed();
    }

    public SnapshotException Corrupt(string what) => new($"the snapshot is corrupt at byte {Position}: {what}");

    private void ReadBody(ulong checksum)
    {
        var bytes = SnapshotBlock.HeadBytes + _bodyBytes;
        if (_block.Length < bytes)
        {
            var larger = GC.AllocateUninitializedArray<byte>(Math.Max(bytes, Math.Min(2 * _block.Length, SnapshotBlock.MaxBodyBytes)));
            _block.AsSpan(0, SnapshotBlock.HeadBytes).CopyTo(larger);
            _block = larger;
        }

        if (!TryFill(_block.AsSpan(SnapshotBlock.HeadBytes, _bodyBytes))) throw Incomplete();
        if (SnapshotBlock.ChecksumOf(_block.AsSpan(0, bytes), _checksum) != checksum) throw Corrupt("a checksum is wrong");
    }

    private void Skip(uint bytes)
    {
        if (_input.Seek(bytes, SeekOrigin.Current) > _input.Length) throw Incomplete();
    }

    private bool TryFill(Span<byte> bytes) => _input.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) == bytes.Length;

    /// <summary>Says what an input is that does not begin as a snapshot.</summary>
    private string RefusalOf(ReadOnlySpan<byte> first)
    {
        if (first.IsEmpty) return "the input is empty: check the command that has saved or copied the snapshot";
        Span<byte> more = stackalloc byte[1024];
        ReadOnlySpan<byte> start = [.. first, .. more[.._input.ReadAtLeast(more, more.Length, false)]];
        if (FileSignature.RefusalOf(start) is { } refusal) return refusal;
        return start.IndexOf(SnapshotBlock.Magic) is > 0 and var at
            ? $"{at} other bytes precede the snapshot. Cut them off with 'tail -c +{at + 1} FILE > NEW'"
            : "this is not a snapshot of kvd";
    }

    private SnapshotException Followed() => new(
        $"the first {Position} bytes are a whole snapshot, but something follows the end, such as a message or "
        + $"another snapshot. Cut it off with 'head -c {Position} FILE > NEW'");

    private SnapshotException Incomplete() => new($"the snapshot is incomplete: it ends after byte {Position}");
}
