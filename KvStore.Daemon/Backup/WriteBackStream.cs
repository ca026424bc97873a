using System.Runtime.InteropServices;

namespace KvStore.Daemon.Backup;

/// <summary>An unbuffered file whose synchronous writes follow a <see cref="FileWriteBack"/>.</summary>
internal sealed class WriteBackStream : FileStream
{
    private readonly FileWriteBack _writeBack;
    private int _error;

    /// <summary>Creates a file that only its owner can read, and locks it.</summary>
    /// <param name="path">A name that is not taken.</param>
    /// <param name="writeBack">Replaces the kernel's write-back in tests.</param>
    public WriteBackStream(string path, FileWriteBack? writeBack = null)
        : base(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.None,
            BufferSize = 0,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        }) => _writeBack = writeBack ?? new FileWriteBack((int)SafeFileHandle.DangerousGetHandle());

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (_error == 0 && !buffer.IsEmpty)
        {
            // The base class would copy the span, and call the other overload.
            var part = _writeBack.NextOf(buffer);
            RandomAccess.Write(SafeFileHandle, part, Position);
            Position += part.Length;
            buffer = buffer[part.Length..];
            _error = _writeBack.OnWritten(part.Length);
        }

        ThrowIfLost();
    }

    /// <exception cref="IOException">The disk has lost an earlier write.</exception>
    public void ThrowIfLost()
    {
        if (_error != 0) throw new IOException($"cannot write '{Name}': {Marshal.GetPInvokeErrorMessage(_error)}");
    }
}
