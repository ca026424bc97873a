using System.Runtime.InteropServices;

namespace KvStore.Core.Io;

/// <summary>
/// Lets a descriptor write past the page cache (O_DIRECT), from an aligned buffer. That saves the kernel the work on dirty pages, which is most of a sync. It
/// does not make the pages durable: the disk's own cache still needs the sync.
/// </summary>
internal sealed unsafe class DirectIo : IDisposable
{
    private const int Alignment = 4096;
    private const int BufferBytes = 1 << 20;

    private readonly FileDescriptor _descriptor;
    private byte* _buffer = (byte*)NativeMemory.AlignedAlloc(BufferBytes, Alignment);

    private DirectIo(FileDescriptor descriptor) => _descriptor = descriptor;

    /// <summary>Switches a descriptor to direct I/O. Null if its file system has none.</summary>
    public static DirectIo? TryStart(FileDescriptor descriptor) =>
        Native.ControlFile(descriptor, Native.SetStatusFlags, Native.Direct) == 0 ? new DirectIo(descriptor) : null;

    /// <summary>Copies as many of the bytes as fit into the aligned buffer. The result is valid until the next call.</summary>
    public ReadOnlySpan<byte> Align(ReadOnlySpan<byte> bytes)
    {
        ObjectDisposedException.ThrowIf(_buffer == null, this);
        var aligned = new Span<byte>(_buffer, Math.Min(bytes.Length, BufferBytes));
        bytes[..aligned.Length].CopyTo(aligned);
        return aligned;
    }

    /// <summary>Switches the descriptor back to the page cache.</summary>
    public void Dispose()
    {
        if (_buffer == null) return;
        _ = Native.ControlFile(_descriptor, Native.SetStatusFlags, 0);
        NativeMemory.AlignedFree(_buffer);
        _buffer = null;
    }
}
