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
