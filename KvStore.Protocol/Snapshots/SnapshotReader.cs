using System.Buffers.Binary;
using System.ComponentModel;

namespace KvStore.Protocol.Snapshots;

/// <summary>Reads a snapshot file from its start to its end, and checks every byte of it. The memory does not depend on the size of the file.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotReader
{
    private readonly Stream _input;
    private byte[] _block = new byte[SnapshotBlock.HeadBytes];
    private byte[] _records = [];
    private int _bodyBytes;
    private ulong _checksum;

    /// <exception cref="SnapshotException">This is no snapshot, or its head is corrupt.</exception>
    /// <exception cref="IOException">The stream cannot be read.</exception>
    public SnapshotReader(Stream input)
    {
        _input = input;
        var magic = new byte[SnapshotBlock.Magic.Length];
        var count = input.ReadAtLeast(magic, magic.Length, throwOnEndOfStream: false);
        if (!SnapshotBlock.Magic.SequenceEqual(magic)) throw new SnapshotException(RefusalOf(magic.AsSpan(0, count)));
        Position = magic.Length;
        if (ReadBlock(mayPass: false) != SnapshotBlockKind.Head) throw Corrupt("the head is missing");
        Head = Decode(SnapshotHead.Decode);
    }

    public SnapshotHead Head { get; }

    /// <summary>Null until the last block was read.</summary>
    public SnapshotEnd? End { get; private set; }

    /// <summary>Null if the snapshot has none, or until their block was read.</summary>
    public SnapshotTokens? Tokens { get; private set; }

    /// <summary>The id of the previous file if this is an increment. It is known after the first move.</summary>
    internal UInt128? Previous { get; private set; }

    /// <summary>Without this, an increment is refused, because the caller would take it for all records.</summary>
    internal bool ReadsIncrements { get; init; }

    /// <summary><see cref="SkipToEnd"/> checks the checksums of the blocks that begin within these offsets.</summary>
    internal (long From, long To) Verified { get; init; }

    /// <summary>How many bytes of the file have been read.</summary>
    public long Position { get; private set; }

    /// <summary>A field of the current part.</summary>
    public ushort Partition => BinaryPrimitives.ReadUInt16LittleEndian(Body);

    /// <inheritdoc cref="Partition"/>
    public ushort Attempt => BinaryPrimitives.ReadUInt16LittleEndian(Body[2..]);

    /// <inheritdoc cref="Partition"/>
    public uint Number => BinaryPrimitives.ReadUInt32LittleEndian(Body[4..]);

    /// <summary>Where the current block begins, and the checksum that seeds its own.</summary>
    internal (long Position, ulong Seed) Place { get; private set; }

    private ReadOnlySpan<byte> Body => _block.AsSpan(SnapshotBlock.HeadBytes, _bodyBytes);

    /// <summary>Moves to the next part. False after the last one: then <see cref="End"/> is there.</summary>
    /// <exception cref="SnapshotException">The file is corrupt or incomplete, or belongs to a newer release.</exception>
    /// <exception cref="IOException">The stream cannot be read.</exception>
    public bool MoveNext() => MoveNext(mayPass: false);

    /// <summary>Moves to the part at a <see cref="Place"/> that an earlier reader of the same file has seen.</summary>
    /// <exception cref="SnapshotException">The file has changed.</exception>
    internal void MoveTo((long Position, ulong Seed) place)
    {
        (Position, _checksum) = place;
        _input.Position = place.Position;
        if (!MoveNext()) throw Corrupt("the file has changed since it was verified");
    }

    /// <summary>Reads only the end, and skips the records. The stream must be seekable.</summary>
    /// <exception cref="SnapshotException">As for <see cref="MoveNext()"/>, but corrupt records are not noticed.</exception>
    public SnapshotEnd SkipToEnd()
    {
        MoveNext(mayPass: true);
        return End!;
    }

    /// <summary>The records of the current part (<see cref="SnapshotRecord"/>). Valid until the next move.</summary>
    /// <exception cref="SnapshotException">They cannot be decompressed.</exception>
    public ReadOnlySpan<byte> Records() => SnapshotPart.Unpack(Body, ref _records);

    private bool MoveNext(bool mayPass)
    {
        while (End is null)
        {
            switch (ReadBlock(mayPass))
            {
                case SnapshotBlockKind.Previous when !ReadsIncrements:
                    throw new SnapshotException("this is an increment, which has only changes: name its snapshot's directory, and add --at");
                case SnapshotBlockKind.Previous:
                    Previous = Decode(body => new Wire.WireReader(body).ReadUInt128());
                    continue;
                case SnapshotBlockKind.Tokens:
                    Tokens = Decode(SnapshotTokens.Decode);
                    continue;
                case SnapshotBlockKind.Records when mayPass:
                case >= SnapshotBlockKind.FirstOptional:
                    continue;
                case SnapshotBlockKind.Records when _bodyBytes >= SnapshotPart.HeadBytes:
                    return true;
                case SnapshotBlockKind.End:
                    End = Decode(SnapshotEnd.Decode);
                    if (_input.ReadByte() >= 0) throw Followed();
                    break;
                case var kind:
                    throw Corrupt($"there is a block of kind {(byte)kind}, which this release does not know");
            }
        }

        return false;
    }

    /// <param name="mayPass">Passes over the body of a block with records.</param>
    private SnapshotBlockKind ReadBlock(bool mayPass)
    {
        var head = _block.AsSpan(0, SnapshotBlock.HeadBytes);
        if (!TryFill(head)) throw Incomplete();
        var checksum = BinaryPrimitives.ReadUInt64LittleEndian(head);
        var length = BinaryPrimitives.ReadUInt32LittleEndian(head[8..]);
        var kind = (SnapshotBlockKind)head[12];
        if (length > SnapshotBlock.MaxBodyBytes) throw Corrupt($"a block has {length} bytes");
        _bodyBytes = (int)length;
        var isVerified = Position >= Verified.From && Position < Verified.To;
        var isPassed = mayPass && kind == SnapshotBlockKind.Records && !isVerified;
        if (isPassed) Pass(length);
        else ReadBody(checksum);
        (Place, _checksum) = ((Position, _checksum), checksum);
        Position += SnapshotBlock.HeadBytes + length;
        return kind;
    }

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

    private void Pass(uint bytes)
    {
        if (_input.Seek(bytes, SeekOrigin.Current) > _input.Length) throw Incomplete();
    }

    private bool TryFill(Span<byte> bytes) => _input.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) == bytes.Length;

    private T Decode<T>(Func<ReadOnlySpan<byte>, T> decode)
    {
        try
        {
            return decode(Body);
        }
        catch (Wire.WireException malformed)
        {
            throw Corrupt(malformed.Message);
        }
    }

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

    private SnapshotException Corrupt(string what) => new($"the snapshot is corrupt at byte {Position}: {what}");

    private SnapshotException Incomplete() => new($"the snapshot is incomplete: it ends after byte {Position}");
}
