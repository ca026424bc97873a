using KvStore.Core.Io;

namespace KvStore.Core.Storage.Wal;

/// <summary>Reads batches of one segment after the other, through one window of a few megabytes.</summary>
internal sealed class SegmentScanner
{
    private const int WindowBytes = 4 << 20;
    private byte[] _window = [];
    private IFile? _file;
    private int _windowFrom;
    private int _windowLength;
    private bool _readsAhead;

    /// <summary>Bytes fetched from files.</summary>
    public long BytesRead { get; private set; }

    /// <summary>The length of the open file, as far as a segment can reach.</summary>
    public int FileBytes { get; private set; }

    /// <summary>The first offset in the open file at which a read has failed, and why. Null if none has.</summary>
    public (int Offset, string What)? Unreadable { get; private set; }

    public void Open(IFile file)
    {
        _file = file;
        FileBytes = (int)Math.Min(file.Length, WalFormat.MaxSegmentBytes);
        _windowLength = 0;
        _readsAhead = true;
        Unreadable = null;
    }

    /// <summary>
    /// Opens a file, and reads the header and group states of segment <paramref name="number"/>. Null if they are not valid, and
    /// <paramref name="fault"/> says why.
    /// </summary>
    /// <exception cref="WalRefusedException">The file is another node's, or of a newer format.</exception>
    public ScannedSegment? ReadStart(IFile file, ulong number, WalIdentity identity, out string fault)
    {
        Open(file);
        _readsAhead = false;
        var bytes = Start();
        fault = Unreadable?.What ?? "the segment header is not one";
        if (!SegmentHeader.TryReadVersion(bytes, out var version)) return null;
        if (version != SegmentHeader.FormatVersion)
            throw new WalRefusedException($"{file.Path} has format version {version}; this release knows version {SegmentHeader.FormatVersion}");
        fault = "the segment header's checksum is wrong";
        if (!SegmentHeader.TryRead(bytes, out var header)) return null;
        if (header.Identity != identity) throw new WalRefusedException($"{file.Path} belongs to {header.Identity}; this is {identity}");
        fault = $"the segment header says segment {header.Number}";
        return header.Number == number ? new ScannedSegment(file, header, GroupState.ReadAll(bytes.Slice(WalFormat.PageBytes, header.StateBytes))) : null;
    }

    /// <summary>The first page, and as much behind it as it counts to the header. Valid until the next call.</summary>
    public ReadOnlySpan<byte> Start()
    {
        var page = Bytes(0, WalFormat.PageBytes);
        return page.Length < WalFormat.PageBytes ? page : Bytes(0, SegmentHeader.BytesOf(page));
    }

    /// <summary>
    /// Returns up to <paramref name="length"/> bytes at an offset. There are fewer at the end of the file, and none behind it, or if the disk does not
    /// give them (<see cref="Unreadable"/>). Valid until the next call.
    /// </summary>
    public ReadOnlySpan<byte> Bytes(int offset, int length)
    {
        if (offset >= FileBytes) return [];
        length = Math.Min(length, FileBytes - offset);
        if ((offset < _windowFrom || offset + length > _windowFrom + _windowLength) && !TryFetch(offset, length)) return [];
        return _window.AsSpan(offset - _windowFrom, Math.Min(length, _windowLength - (offset - _windowFrom)));
    }

    /// <summary>Reads the whole batch at <paramref name="offset"/>. False if there is none, or if it differs from what was written.</summary>
    public bool TryReadBatch(in SegmentHeader segment, int offset, out BatchHeader header, out ReadOnlySpan<byte> batch)
    {
        batch = default;
        if (!TryReadHeader(segment, offset, out header)) return false;
        batch = Bytes(offset, header.TotalBytes);
        return batch.Length == header.TotalBytes && BatchHeader.IsIntact(batch);
    }

    /// <summary>Reads a header. Its batch need not be whole.</summary>
    public bool TryReadHeader(in SegmentHeader segment, int offset, out BatchHeader header) =>
        BatchHeader.TryRead(Bytes(offset, BatchHeader.Bytes), segment, offset, FileBytes, out header);

    /// <summary>
    /// Reads ahead until the disk refuses something. From then on it reads only what is asked for, because the rest may be what it cannot give.
    /// A failed read is repeated once, so a transient error does not count as corruption.
    /// </summary>
    private bool TryFetch(int offset, int length)
    {
        if (TryRead(offset, _readsAhead ? Math.Max(length, Math.Min(WindowBytes, FileBytes - offset)) : length, out _)) return true;
        _readsAhead = false;
        if (TryRead(offset, length, out var reason)) return true;
        Unreadable ??= (offset, $"cannot be read: {reason}");
        return false;
    }

    private bool TryRead(int offset, int length, out string reason)
    {
        if (length > _window.Length) _window = GC.AllocateUninitializedArray<byte>(length);
        (_windowFrom, _windowLength, reason) = (offset, 0, "");
        try
        {
            _windowLength = _file!.Read(offset, _window.AsSpan(0, length));
            BytesRead += _windowLength;
            return true;
        }
        catch (DiskException e) when (!e.IsShortage)
        {
            reason = e.Message;
            return false;
        }
    }
}
