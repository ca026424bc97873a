using System.Diagnostics;
using System.Runtime.InteropServices;
using KvStore.Core.WriteBack;

namespace KvStore.Daemon.Backup;

/// <summary>
/// Hands a growing file to the disk in slices. Otherwise the kernel would write all of it at once, and the WAL of a
/// node on the same disk would wait behind it. This makes nothing durable. One owner.
/// </summary>
/// <param name="writeBack">Waits for the previous slice, and begins the next. Returns an errno, or 0.</param>
internal sealed partial class FileWriteBack(Func<int> writeBack)
{
    /// <summary>SYNC_FILE_RANGE_WAIT_BEFORE and SYNC_FILE_RANGE_WRITE.</summary>
    private const uint WaitThenWrite = 1 | 2;

    private const int WholeBytes = 64 << 10;

    private readonly WriteBackWindow _window = new(new WriteBackTarget());
    private bool _isUnsupported;

    /// <param name="descriptor">It stays open while this is used. It may be a pipe or a terminal.</param>
    public FileWriteBack(int descriptor)
        : this(() => SyncRange(descriptor, offset: 0, length: 0, WaitThenWrite) == 0 ? 0 : Marshal.GetLastPInvokeError())
    {
    }

    /// <summary>
    /// Returns as many of the bytes as the next write should take. A small write stays whole, because other processes
    /// may write lines to the same file.
    /// </summary>
    public ReadOnlySpan<byte> NextOf(ReadOnlySpan<byte> bytes) =>
        _isUnsupported ? bytes : bytes[..Math.Min(bytes.Length, Math.Max(_window.RoomBytes, WholeBytes))];

    /// <summary>Counts written bytes, and may wait for the disk.</summary>
    /// <returns>An errno, or 0. The kernel reports a lost write only once, so a later sync would succeed.</returns>
    public int OnWritten(int bytes)
    {
        if (_isUnsupported || !_window.Add(bytes)) return 0;
        var error = writeBack();
        _window.OnWrittenBack(Stopwatch.GetElapsedTime(0).Ticks * TimeSpan.NanosecondsPerTick);
        _isUnsupported = WriteBackErrors.IsUnsupported(error);
        return _isUnsupported ? 0 : error;
    }

    [LibraryImport("libc.so.6", EntryPoint = "sync_file_range", SetLastError = true)]
    private static partial int SyncRange(int descriptor, long offset, long length, uint flags);
}
