using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>A directory that a newer release has written is not corrupt. The node names the release to install before it reads anything else.</summary>
[TestFixture]
internal sealed class DataFormatTests
{
    private const string Identity = $"{SimCluster.Directory}/identity";

    [Test]
    public void A_newer_format_names_the_release_to_install()
    {
        var disk = OfNewerRelease();
        var before = disk.Content(Identity);
        Should.Throw<NewerReleaseException>(() => NodeIdentity.Open(disk, SimCluster.Directory, new Prng(1)))
            .Message.ShouldBe($"{SimCluster.Directory} has data format 7, and this release reads format 1: install kvd 0.12 or newer");
        disk.Content(Identity).ShouldBe(before);
    }

    [Test]
    public void A_newer_format_is_not_taken_for_corruption_even_if_nothing_else_can_be_read()
    {
        var disk = OfNewerRelease();
        disk.SetContent($"{SimCluster.Directory}/cluster", [1, 2, 3]);
        Should.Throw<NewerReleaseException>(
            () => DataDirectoryInspection.Inspect(disk, SimCluster.Directory, everything: true, problem => Assert.Fail(problem.What)));
    }

    [Test]
    public void A_corrupt_identity_is_not_taken_for_a_newer_one()
    {
        var disk = OfNewerRelease();
        disk.FlipBit(Identity, 8, 0);
        Should.Throw<CorruptionException>(() => NodeIdentity.Open(disk, SimCluster.Directory, new Prng(1)));
    }

    [Test]
    public void This_release_reads_what_it_writes() =>
        System.Version.Parse(DataFormat.Release).ShouldBeLessThanOrEqualTo(typeof(DataFormat).Assembly.GetName().Version);

    /// <summary>Longer than this release knows, with the head and the checksum that every release keeps.</summary>
    private static SimDisk OfNewerRelease()
    {
        var disk = new SimDisk(1);
        NodeIdentity.Open(disk, SimCluster.Directory, new Prng(1));
        byte[] bytes = [.. disk.Content(Identity), .. new byte[24]];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(8), 7);
        bytes.AsSpan(16, 16).Clear();
        "0.12"u8.CopyTo(bytes.AsSpan(16));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(^8..), StableHash.Of(bytes.AsSpan(..^8)));
        disk.SetContent(Identity, bytes);
        return disk;
    }
}
