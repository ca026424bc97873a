using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;

namespace KvStore.Daemon.Backup;

/// <summary>
/// A temporary file without a name, for data that must not reach a disk in clear text. It is encrypted with a key that
/// only this process has. One thread at a time.
/// <code>each block: u32 length, 16 bytes tag, the bytes under AES-GCM, with the block's offset as nonce</code>
/// </summary>
internal sealed class SealedFile : IDisposable
{
    /// <summary>The size of a block in the file, without its bytes.</summary>
    public const int HeadBytes = sizeof(int) + TagBytes;

    private const int TagBytes = 16;
    private const int NonceBytes = 12;

    private readonly string _directory;
    private readonly string _content;
    private readonly WriteBackStream _file;
    private readonly AesGcm _cipher = new(RandomNumberGenerator.GetBytes(32), TagBytes);

    /// <param name="content">Names the data in errors.</param>
    /// <exception cref="IOException">No file can be created in the directory.</exception>
    public SealedFile(string directory, string content)
    {
        (_directory, _content) = (directory, content);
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

    /// <summary>The offset of the next block.</summary>
    public long Length { get; private set; }

    /// <exception cref="IOException">The disk is full.</exception>
    public void Append(ReadOnlySpan<byte> plain)
    {
        var block = ArrayPool<byte>.Shared.Rent(HeadBytes + plain.Length);
        try
        {
            BinaryPrimitives.WriteInt32LittleEndian(block, plain.Length);
            var tag = block.AsSpan(sizeof(int), TagBytes);
            _cipher.Encrypt(NonceOf(Length), plain, block.AsSpan(HeadBytes, plain.Length), tag);
            _file.Write(block.AsSpan(0, HeadBytes + plain.Length));
            Length += HeadBytes + plain.Length;
        }
        catch (IOException e)
        {
            throw NoSpace(e);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(block);
        }
    }

    /// <summary>Returns the bytes of the block at an offset.</summary>
    /// <param name="reused">Receives them if it has their length.</param>
    public byte[] BlockAt(long offset, byte[]? reused = null)
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        _ = RandomAccess.Read(_file.SafeFileHandle, head, offset);
        var length = BinaryPrimitives.ReadInt32LittleEndian(head);
        var bytes = reused?.Length == length ? reused : GC.AllocateUninitializedArray<byte>(length);
        _ = RandomAccess.Read(_file.SafeFileHandle, bytes, offset + HeadBytes);
        _cipher.Decrypt(NonceOf(offset), bytes, head[sizeof(int)..], bytes);
        return bytes;
    }

    public void Dispose()
    {
        _file.Dispose();
        _cipher.Dispose();
    }

    private static byte[] NonceOf(long offset)
    {
        var nonce = new byte[NonceBytes];
        BinaryPrimitives.WriteInt64LittleEndian(nonce, offset);
        return nonce;
    }

    private IOException NoSpace(Exception cause) => new(
        $"cannot keep an encrypted copy of {_content} in {_directory}: {cause.Message.TrimEnd('.')}. "
        + "Set TMPDIR to a directory with space for it", cause);
}
