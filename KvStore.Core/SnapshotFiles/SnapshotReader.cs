using System.Buffers.Binary;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Reads a snapshot file from its start to its end, and checks every byte of it. The memory does not depend on the size of the file.</summary>
internal sealed class SnapshotReader
{
    private readonly SnapshotBlockReader _blocks = new();
    private byte[] _records = [];

    /// <exception cref="SnapshotException">This is no snapshot, or its head is corrupt.</exception>
    /// <exception cref="IOException">The stream cannot be read.</exception>
    public SnapshotReader(Stream input)
    {
        _blocks.Begin(input);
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
    public long Position => _blocks.Position;

    /// <summary>A field of the current part.</summary>
    public ushort Partition => BinaryPrimitives.ReadUInt16LittleEndian(Body);

    /// <inheritdoc cref="Partition"/>
    public ushort Attempt => BinaryPrimitives.ReadUInt16LittleEndian(Body[2..]);

    /// <inheritdoc cref="Partition"/>
    public uint Number => BinaryPrimitives.ReadUInt32LittleEndian(Body[4..]);

    /// <summary>Where the current block begins, and the checksum that seeds its own.</summary>
    internal (long Position, ulong Seed) Place => _blocks.Place;

    private ReadOnlySpan<byte> Body => _blocks.Body;

    /// <summary>Moves to the next part. False after the last one: then <see cref="End"/> is there.</summary>
    /// <exception cref="SnapshotException">The file is corrupt or incomplete, or belongs to a newer release.</exception>
    /// <exception cref="IOException">The stream cannot be read.</exception>
    public bool MoveNext() => MoveNext(skipsRecords: false);

    /// <summary>Moves to the part at a <see cref="Place"/> that an earlier reader of the same file has seen.</summary>
    /// <exception cref="SnapshotException">The file has changed.</exception>
    internal void MoveTo((long Position, ulong Seed) place)
    {
        _blocks.Seek(place);
        if (!MoveNext()) throw _blocks.Corrupt("the file has changed since it was verified");
    }

    /// <summary>Reads only the end, and skips the records. The stream must be seekable.</summary>
    /// <exception cref="SnapshotException">As for <see cref="MoveNext()"/>, but corrupt records are not noticed.</exception>
    public SnapshotEnd SkipToEnd()
    {
        MoveNext(skipsRecords: true);
        return End!;
    }

    /// <summary>The records of the current part (<see cref="SnapshotRecord"/>). Valid until the next move.</summary>
    /// <exception cref="SnapshotException">They cannot be decompressed.</exception>
    public ReadOnlySpan<byte> Records() => SnapshotPart.Unpack(Body, ref _records);

    private bool MoveNext(bool skipsRecords)
    {
        while (End is null)
        {
            switch (_blocks.Read(skipsRecords ? Verified : SnapshotBlockReader.AllBytes))
            {
                case SnapshotBlockKind.Previous when !ReadsIncrements:
                    throw new SnapshotException("this is an increment, which has only changes: name its snapshot's directory, and add --at");
                case SnapshotBlockKind.Previous:
                    Previous = Decode(body => new WireReader(body).ReadUInt128());
                    continue;
                case SnapshotBlockKind.Tokens:
                    Tokens = Decode(SnapshotTokens.Decode);
                    continue;
                case SnapshotBlockKind.Records when skipsRecords:
                case >= SnapshotBlockKind.FirstOptional:
                    continue;
                case SnapshotBlockKind.Records when Body.Length >= SnapshotPart.HeadBytes:
                    return true;
                case SnapshotBlockKind.End:
                    End = Decode(SnapshotEnd.Decode);
                    _blocks.RequireEndOfFile();
                    break;
                case var kind:
                    throw _blocks.Corrupt($"there is a block of kind {(byte)kind}, which this release does not know");
            }
        }

        return false;
    }

    private T Decode<T>(Func<ReadOnlySpan<byte>, T> decode)
    {
        try
        {
            return decode(Body);
        }
        catch (WireException malformed)
        {
            throw _blocks.Corrupt(malformed.Message);
        }
    }
}
