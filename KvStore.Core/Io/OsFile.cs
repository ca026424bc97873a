using System.Runtime.InteropServices;
using KvStore.Core.WriteBack;

namespace KvStore.Core.Io;

/// <summary>A file of the operating system. After EINTR, calls are repeated if that is harmless. A sync is never repeated.</summary>
/// <param name="direct">Set if the descriptor bypasses the page cache.</param>
internal sealed unsafe class OsFile(FileDescriptor descriptor, string path, DirectIo? direct = null) : IFile
{
    private const long FirstExtentBytes = 16 << 10;
    private const long UsualFolioBytes = 2 << 20;

    /// <summary>The largest unit of the page cache: as many pages as a page table has entries. With pages of 4 KiB, that is 2 MiB.</summary>
    private static readonly long s_maxFolioBytes = (long)Environment.SystemPageSize * (Environment.SystemPageSize / sizeof(long));

    public string Path { get; } = path;

    public long Length
    {
        get
        {
            var length = Native.Seek(descriptor, 0, Native.SeekEnd);
            return length >= 0 ? length : throw OsFileSystem.LastError("lseek", Path);
        }
    }

    public int Read(long offset, Span<byte> buffer)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        var done = 0;
        fixed (byte* start = buffer)
        {
            while (done < buffer.Length)
            {
                var got = Native.ReadAt(descriptor, start + done, (nuint)(buffer.Length - done), offset + done);
                if (got == 0) break;
                if (got > 0) done += (int)got;
                else if (!WasInterrupted()) throw OsFileSystem.LastError("pread", Path);
            }
        }

        return done;
    }

    public bool TryReadNow(long offset, Span<byte> buffer)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        fixed (byte* start = buffer)
        {
            var vector = new Native.IoVector { Base = start, Length = (nuint)buffer.Length };
            return Native.ReadVectorAt(descriptor, &vector, 1, offset, Native.NoWait) == buffer.Length;
        }
    }

    public void ReadAhead(long offset, long length) => _ = Native.Advise(descriptor, offset, length, Native.WillNeed);

    public (long From, long To) DropCached(long offset, long length) =>
        DropCached(offset, length, UsualFolioBytes, s_maxFolioBytes);

    /// <summary>
    /// Linux keeps a folio that reaches beyond the range, and folios are aligned to their size. With large pages, the
    /// largest one exceeds a table. So the range grows only while one of its ends stays in the cache.
    /// </summary>
    internal (long From, long To) DropCached(long offset, long length, long minFolioBytes, long maxFolioBytes)
    {
        for (var unit = minFolioBytes; ; unit *= 2)
        {
            var (from, to) = (offset & -unit, (offset + length + unit - 1) & -unit);
            _ = Native.Advise(descriptor, from, to - from, Native.DoNotNeed);
            if (unit >= maxFolioBytes || to == from) return (from, to);
            if (!MayBeCached(from) && !MayBeCached(to - Environment.SystemPageSize)) return (from, to);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        for (var done = 0; done < bytes.Length;)
        {
            var part = direct is null ? bytes[done..] : direct.Align(bytes[done..]);
            nint put;
            fixed (byte* start = part) put = Native.WriteAt(descriptor, start, (nuint)part.Length, offset + done);
            if (put > 0) done += (int)put;
            else if (put == 0) throw new DiskException("pwrite", Path, 5, "nothing was written");
            else if (direct is not null && Marshal.GetLastPInvokeError() == Native.InvalidArgument) EndDirectIo(); // The disk needs a larger alignment.
            else if (!WasInterrupted()) throw OsFileSystem.LastError("pwrite", Path);
        }
    }

    public void DataSync()
    {
        if (Native.DataSync(descriptor) != 0) throw OsFileSystem.LastError("fdatasync", Path);
    }

    public void WriteBack(long length)
    {
        if (Native.SyncRange(descriptor, 0, length, Native.WaitThenWrite) == 0) return;
        if (WriteBackErrors.IsUnsupported(Marshal.GetLastPInvokeError())) return;
        throw OsFileSystem.LastError("sync_file_range", Path);
    }

    public void Allocate(long length)
    {
        if (Length == 0) DisableCopyOnWrite();

        // btrfs frees an extent only as a whole, so a file that was allocated at once and is then truncated keeps all of its space. Each call makes its own
        // extent. If their sizes double, a truncated file keeps at most twice its length.
        if (length > FirstExtentBytes && IsOnBtrfs())
            for (var end = Math.Max(FirstExtentBytes, 2 * Length); end < length; end *= 2) AllocateAtOnce(end);
        AllocateAtOnce(length);
    }

    public void Truncate(long length)
    {
        while (Native.Truncate(descriptor, length) != 0)
            if (!WasInterrupted()) throw OsFileSystem.LastError("ftruncate", Path);
    }

    public void Dispose()
    {
        EndDirectIo();
        descriptor.Dispose();
    }

    private void EndDirectIo()
    {
        direct?.Dispose();
        direct = null;
    }

    private void AllocateAtOnce(long length)
    {
        while (Native.Allocate(descriptor, 0, 0, length) != 0)
        {
            var errno = Marshal.GetLastPInvokeError();
            if (errno == Native.Interrupted) continue;
            if (errno != Native.NotSupported) throw OsFileSystem.Error("fallocate", Path, errno);
            FillWithZeros(length);
            return;
        }
    }

    private bool IsOnBtrfs() => Native.FileSystemKind(descriptor, out var kind) == 0 && kind.Magic == Native.BtrfsMagic;

    /// <summary>
    /// On btrfs, overwriting needs new blocks, so a full disk refuses writes to space that the file owns. With this attribute, btrfs overwrites in place.
    /// It can be set only while the file is empty. Other file systems refuse or ignore it.
    /// </summary>
    private void DisableCopyOnWrite()
    {
        var attributes = 0;
        if (Native.Control(descriptor, Native.GetAttributes, &attributes) != 0) return;
        attributes |= Native.NoCopyOnWrite;
        _ = Native.Control(descriptor, Native.SetAttributes, &attributes);
    }

    /// <summary>Replaces fallocate on file systems that do not have it.</summary>
    private void FillWithZeros(long length)
    {
        var zeros = new byte[64 * 1024];
        for (var at = Length; at < length; at += zeros.Length)
            Write(at, zeros.AsSpan(0, (int)Math.Min(zeros.Length, length - at)));
    }

    private static bool WasInterrupted() => Marshal.GetLastPInvokeError() == Native.Interrupted;

    /// <summary>
    /// Whether a page may be in the page cache. It asks with mincore, because a read would load the page.
    /// </summary>
    private bool MayBeCached(long pageOffset)
    {
        const int Readable = 1, Shared = 1;
        var page = Native.Map(address: 0, length: 1, Readable, Shared, descriptor, pageOffset);
        if (page == -1) return true;
        var mayBeCached = Native.ResidentPages(page, length: 1, out var state) != 0 || (state & 1) != 0;
        _ = Native.Unmap(page, length: 1);
        return mayBeCached;
    }
}
