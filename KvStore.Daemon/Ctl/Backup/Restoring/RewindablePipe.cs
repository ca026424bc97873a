using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Daemon.Backup;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// Lets a pipe be read again. It keeps what it has read in a temporary file without a name. The file is encrypted with a key that only this process has,
/// because the pipe may come from a decryption whose result must not reach a disk.
/// </summary>
internal sealed class RewindablePipe : Stream
{
    private const int ChunkBytes = 256 << 10;
    private const int TagBytes = 16;
    private const int NonceBytes = 12;

    private readonly Stream _pipe;
    private readonly string _directory;
    private readonly WriteBackStream _file;
    private readonly AesGcm _cipher = new(RandomNumberGenerator.GetBytes(32), TagBytes);
    private readonly byte[] _plain = new byte[ChunkBytes];
    private readonly byte[] _sealed = new byte[TagBytes + ChunkBytes];

    /// <summary>The number of the chunk in <see cref="_plain"/>.</summary>
    private long _chunk = -1;
    private long _length;
    private bool _hasEnded;

    /// <exception cref="IOException">No file can be created in the directory.</exception>
    public RewindablePipe(Stream pipe, string directory)
    {
        (_pipe, _directory) = (pipe, directory);
        var path = Path.Combine(directory, $"kvctl-{Path.GetRandomFileName()}");
        try
        {
            _file = new WriteBackStream(path);
            File.Delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw NoSpace(e);
        }
    }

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
            _cipher.Dispose();
            _pipe.Dispose();
        }

        base.Dispose(disposing);
    }

    private static byte[] NonceOf(long chunk)
    {
        var nonce = new byte[NonceBytes];
        BinaryPrimitives.WriteInt64LittleEndian(nonce, chunk);
        return nonce;
    }

    private int BytesOf(long chunk) => (int)Math.Min(ChunkBytes, _length - (chunk * ChunkBytes));

    private void Append()
    {
        var count = _pipe.ReadAtLeast(_plain, ChunkBytes, throwOnEndOfStream: false);
        (_chunk, _hasEnded) = (_length / ChunkBytes, count < ChunkBytes);
        _cipher.Encrypt(NonceOf(_chunk), _plain.AsSpan(0, count), _sealed.AsSpan(TagBytes, count), _sealed.AsSpan(0, TagBytes));
        try
        {
            _file.Write(_sealed.AsSpan(0, TagBytes + count));
        }
        catch (IOException e)
        {
            throw NoSpace(e);
        }

        _length += count;
    }

    private void Load(long chunk)
    {
        var count = BytesOf(chunk);
        _ = RandomAccess.Read(_file.SafeFileHandle, _sealed.AsSpan(0, TagBytes + count), chunk * _sealed.Length);
        _cipher.Decrypt(NonceOf(chunk), _sealed.AsSpan(TagBytes, count), _sealed.AsSpan(0, TagBytes), _plain.AsSpan(0, count));
        _chunk = chunk;
    }

    private IOException NoSpace(Exception cause) =>
        new($"cannot keep an encrypted copy of the input in {_directory}: {cause.Message.TrimEnd('.')}. Set TMPDIR to a directory with space for it", cause);
}
