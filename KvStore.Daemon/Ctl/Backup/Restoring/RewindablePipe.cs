using KvStore.Daemon.Backup;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// Lets a pipe be read again. It keeps what it has read in a <see cref="SealedFile"/>, because the pipe may come from a
/// decryption whose result must not reach a disk.
/// </summary>
/// <exception cref="IOException">No file can be created in the directory.</exception>
internal sealed class RewindablePipe(Stream pipe, string directory) : Stream
{
    private const int ChunkBytes = 256 << 10;

    private readonly SealedFile _file = new(directory, "the input");
    private readonly byte[] _plain = new byte[ChunkBytes];

    /// <summary>The number of the chunk in <see cref="_plain"/>.</summary>
    private long _chunk = -1;
    private long _length;
    private bool _hasEnded;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    /// <summary>The bytes that the pipe has delivered so far.</summary>
    public override long Length => _length;

    /// <summary>It may be set to any position that was read before.</summary>
    public override long Position { get; set; }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        if (Position == _length && !_hasEnded) Append();
        if (Position == _length) return 0;
        var (chunk, offset) = Math.DivRem(Position, ChunkBytes);
        if (chunk != _chunk) Load(chunk);
        var count = (int)Math.Min(buffer.Length, BytesOf(chunk) - offset);
        _plain.AsSpan((int)offset, count).CopyTo(buffer);
        Position += count;
        return count;
    }

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _file.Dispose();
            pipe.Dispose();
        }

        base.Dispose(disposing);
    }

    private int BytesOf(long chunk) => (int)Math.Min(ChunkBytes, _length - (chunk * ChunkBytes));

    private void Append()
    {
        var count = pipe.ReadAtLeast(_plain, ChunkBytes, throwOnEndOfStream: false);
        (_chunk, _hasEnded) = (_length / ChunkBytes, count < ChunkBytes);
        _file.Append(_plain.AsSpan(0, count));
        _length += count;
    }

    private void Load(long chunk)
    {
        _file.BlockAt(chunk * (SealedFile.HeadBytes + ChunkBytes), reused: _plain).CopyTo(_plain, 0);
        _chunk = chunk;
    }
}
