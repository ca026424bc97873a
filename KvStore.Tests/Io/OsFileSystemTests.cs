using System.Text;
using KvStore.Core.Io;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

[TestFixture]
internal sealed class OsFileSystemTests
{
    private readonly OsFileSystem _fileSystem = new();
    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-io-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void Writes_read_back()
    {
        using var file = _fileSystem.Open(At("a"), FileOpenMode.CreateNew);
        file.Write(10, "hello"u8);
        file.Write(15, " world"u8);
        file.DataSync();
        file.Length.ShouldBe(21);
        var buffer = new byte[30];
        file.Read(10, buffer).ShouldBe(11);
        Encoding.ASCII.GetString(buffer, 0, 11).ShouldBe("hello world");
        file.Read(21, buffer).ShouldBe(0);
        file.Read(100, buffer).ShouldBe(0);
        file.Allocate(8192);
        file.Length.ShouldBe(8192);
        file.Truncate(12);
        file.Length.ShouldBe(12);
    }

    /// <summary>The reader has the old pages in the cache, and the write is larger than the aligned buffer.</summary>
    [Test]
    public void A_reader_sees_direct_writes([Values(4096, (2 << 20) + 8192)] int bytes)
    {
        using var reader = _fileSystem.Open(At("a"), FileOpenMode.CreateNew);
        reader.Write(0, new byte[4096 + bytes + 4096]);
        reader.DataSync();
        var written = new byte[1 + bytes];
        new Random(1).NextBytes(written);
        using var writer = _fileSystem.Open(At("a"), FileOpenMode.WriteDirect);
        writer.Write(4096, written.AsSpan(1));
        var read = new byte[reader.Length];
        reader.Read(0, read).ShouldBe(4096 + bytes + 4096);
        read.SequenceEqual([.. new byte[4096], .. written.AsSpan(1), .. new byte[4096]]).ShouldBeTrue();
    }

    /// <summary>The kernel refuses an unaligned write as it refuses pages on a disk with larger sectors.</summary>
    [Test]
    public void A_direct_write_that_the_kernel_refuses_goes_through_the_page_cache()
    {
        _fileSystem.Open(At("a"), FileOpenMode.CreateNew).Dispose();
        using (var writer = _fileSystem.Open(At("a"), FileOpenMode.WriteDirect)) writer.Write(1, "unaligned"u8);
        File.ReadAllText(At("a")).ShouldBe("\0unaligned");
    }

    [Test]
    public void A_non_blocking_read_returns_the_same_bytes_or_nothing()
    {
        using var file = _fileSystem.Open(At("a"), FileOpenMode.CreateNew);
        var written = Enumerable.Range(0, 20_000).Select(i => (byte)(i * 7)).ToArray();
        file.Write(0, written);
        var buffer = new byte[10_000];
        foreach (var offset in new[] { 0, 1, 4_096, 9_999, 10_000 })
        {
            Array.Clear(buffer);
            if (file.TryReadNow(offset, buffer)) buffer.ShouldBe(written[offset..(offset + buffer.Length)]);
        }

        file.TryReadNow(10_001, buffer).ShouldBeFalse("the file ends before");
        file.TryReadNow(30_000, buffer).ShouldBeFalse();
    }

    [Test]
    public void Open_modes_are_kept()
    {
        Errno(() => _fileSystem.Open(At("none"), FileOpenMode.Read)).ShouldBe(2);
        Errno(() => _fileSystem.Open(At("none"), FileOpenMode.ReadWrite)).ShouldBe(2);
        _fileSystem.Open(At("a"), FileOpenMode.CreateNew).Dispose();
        Errno(() => _fileSystem.Open(At("a"), FileOpenMode.CreateNew)).ShouldBe(17);
        using var file = _fileSystem.Open(At("a"), FileOpenMode.Read);
        Errno(() => file.Write(0, "x"u8)).ShouldBe(9);
    }

    [Test]
    public void Names_change_and_are_listed_in_order()
    {
        foreach (var name in new[] { "b", "B", "a" }) _fileSystem.Open(At(name), FileOpenMode.CreateNew).Dispose();
        _fileSystem.CreateDirectory(At("sub/deep"));
        _fileSystem.CreateDirectory(At("sub/deep"));
        _fileSystem.Rename(At("a"), At("c"));
        _fileSystem.SyncDirectory(_directory);
        _fileSystem.List(_directory).ShouldBe(["B", "b", "c"]);
        _fileSystem.List(At("nowhere")).ShouldBeEmpty();
        _fileSystem.Delete(At("c"));
        _fileSystem.FileExists(At("c")).ShouldBeFalse();
        _fileSystem.FileExists(At("b")).ShouldBeTrue();
        Errno(() => _fileSystem.Delete(At("c"))).ShouldBe(2);
        Errno(() => _fileSystem.Rename(At("c"), At("d"))).ShouldBe(2);
        Errno(() => _fileSystem.SyncDirectory(At("nowhere"))).ShouldBe(2);
        _fileSystem.FreeBytes(_directory).ShouldBeGreaterThan(0);
    }

    [Test]
    public async Task A_lock_ends_while_child_processes_start()
    {
        var children = Task.Run(() =>
        {
            for (var i = 0; i < 30; i++) new Processes.ProcessRunner("true").Run();
        });
        while (!children.IsCompleted) Should.NotThrow(() => _fileSystem.Lock(At("lock")).Dispose());
        await children;
    }

    [Test]
    public void A_lock_is_held_once()
    {
        var held = _fileSystem.Lock(At("lock"));
        Errno(() => _fileSystem.Lock(At("lock"))).ShouldBe(11);
        held.Dispose();
        _fileSystem.Lock(At("lock")).Dispose();
    }

    /// <summary>The flags are octal, and O_RDWR is 2.</summary>
    [Test]
    public void A_lock_file_is_open_for_writing_as_NFS_requires()
    {
        using var held = _fileSystem.Lock(At("lock"));
        var descriptor = Directory.GetFileSystemEntries("/proc/self/fd").Single(link => new FileInfo(link).LinkTarget == At("lock"));
        var flags = File.ReadLines($"/proc/self/fdinfo/{Path.GetFileName(descriptor)}").Single(line => line.StartsWith("flags:", StringComparison.Ordinal));
        flags.ShouldEndWith("2");
    }

    [Test]
    public void A_full_device_is_reported_as_full()
    {
        using var full = _fileSystem.Open("/dev/full", FileOpenMode.ReadWrite);
        var error = Should.Throw<DiskException>(() => full.Write(0, "x"u8));
        error.IsDiskFull.ShouldBeTrue();
        error.Message.ShouldContain("/dev/full");
        error.Message.ShouldContain("No space left on device");
    }

    private static int Errno(Action action) => Should.Throw<DiskException>(action).Errno;

    private string At(string name) => Path.Combine(_directory, name);
}
