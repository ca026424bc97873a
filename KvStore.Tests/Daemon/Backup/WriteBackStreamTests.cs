using System.Security.Cryptography;
using KvStore.Daemon.Backup;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

internal sealed class WriteBackStreamTests
{
    private readonly string _path = Path.Combine(Path.GetTempPath(), $"kvd-{Path.GetRandomFileName()}");
    private readonly byte[] _content = RandomNumberGenerator.GetBytes(1000 << 10);

    [TearDown]
    public void Delete() => File.Delete(_path);

    [TestCase(0, new long[] { 256, 512, 768 })]
    [TestCase(38, new long[] { 256 }, Description = "ENOSYS")]
    public void A_large_write_reaches_the_disk_in_slices_if_the_kernel_can_do_that(int error, long[] expectedKiB)
    {
        var lengths = new List<long>();
        var writeBack = new FileWriteBack(() =>
        {
            lengths.Add(new FileInfo(_path).Length >> 10);
            return error;
        });
        using (var file = new WriteBackStream(_path, writeBack)) file.Write(_content);
        lengths.ShouldBe(expectedKiB);
        File.ReadAllBytes(_path).AsSpan().SequenceEqual(_content).ShouldBeTrue();
    }

    [Test]
    public void A_lost_write_is_final_although_the_kernel_reports_it_once()
    {
        var errors = new Queue<int>([5, 0, 0, 0, 0, 0, 0]);
        using var file = new WriteBackStream(_path, new FileWriteBack(errors.Dequeue));
        Should.Throw<IOException>(() => file.Write(_content)).Message.ShouldEndWith("Input/output error");
        Should.Throw<IOException>(() => file.Write(_content));
        Should.Throw<IOException>(file.ThrowIfLost);
    }

    [Test]
    public void A_file_can_begin_again()
    {
        using (var file = new WriteBackStream(_path))
        {
            file.Write(_content);
            file.SetLength(0);
            file.Write("new"u8);
        }

        File.ReadAllText(_path).ShouldBe("new");
    }
}
