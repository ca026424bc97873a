using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;
using KvStore.Core.Io;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

/// <summary>The scrub drops a range from the page cache, so that its next read comes from the disk.</summary>
internal sealed partial class PageCacheTests
{
    private const int FileBytes = 16 << 20;

    /// <summary>One large write leaves large folios in the cache, on file systems that have them.</summary>
    [Test]
    public void A_dropped_range_is_not_cached_whatever_the_size_of_the_folios([Values(0, 100, (1 << 20) + 5, (7 << 20) - 1, FileBytes - 4096)] int offset)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-cache-");
        try
        {
            using var file = new OsFileSystem().Open(Path.Combine(directory.FullName, "table"), FileOpenMode.CreateNew);
            file.Write(0, new byte[FileBytes]);
            file.DataSync();
            var (from, to) = file.DropCached(offset, 4096);
            from.ShouldBeLessThanOrEqualTo(offset);
            to.ShouldBeGreaterThanOrEqualTo(offset + 4096);
            (from % (2 << 20), to % (2 << 20)).ShouldBe((0, 0));
            var cached = CachedPages(file.Path, from, Math.Min(to, FileBytes));

            // A file system in memory drops nothing.
            file.DropCached(0, FileBytes);
            cached.ShouldBe(CachedPages(file.Path, from, Math.Min(to, FileBytes)));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    /// <summary>The sizes are those of pages of 64 KiB, scaled down to the folios that this machine may have.</summary>
    [Test]
    public void The_dropped_range_grows_with_the_folios_in_the_cache_and_not_with_the_largest_possible_one()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-cache-");
        try
        {
            const int Offset = (5 << 20) + (64 << 10);
            using var file = (OsFile)new OsFileSystem().Open(Path.Combine(directory.FullName, "table"), FileOpenMode.CreateNew);
            file.Write(0, new byte[FileBytes]);
            file.DataSync();
            var (from, to) = file.DropCached(Offset, 4096, minFolioBytes: 64 << 10, maxFolioBytes: 512 << 20);
            var (cached, atEnd) = (CachedPages(file.Path, from, Math.Min(to, FileBytes)), CachedPages(file.Path, 8 << 20, FileBytes));
            atEnd.ShouldBeGreaterThan(0);

            // A file system in memory drops nothing.
            file.DropCached(0, FileBytes);
            cached.ShouldBe(CachedPages(file.Path, from, Math.Min(to, FileBytes)));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static int CachedPages(string path, long from, long to)
    {
        using var mapping = MemoryMappedFile.CreateFromFile(path);
        using var view = mapping.CreateViewAccessor(from, to - from);
        var pages = new byte[(to - from) / Environment.SystemPageSize];
        ResidentPages(view.SafeMemoryMappedViewHandle, (nuint)(to - from), pages).ShouldBe(0);
        return pages.Count(page => (page & 1) != 0);
    }

    [LibraryImport("libc.so.6", EntryPoint = "mincore")]
    private static partial int ResidentPages(SafeHandle address, nuint length, Span<byte> pages);
}
