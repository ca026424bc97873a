using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>What real tools do to a data directory, on a real file system. The directory is `data`, and `copy` is a copy of it.</summary>
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class CloneDetectionTests
{
    private readonly OsFileSystem _files = new();
    private readonly string _root = Directory.CreateTempSubdirectory("kvd-clone-").FullName;

    private string Data => Path.Combine(_root, "data");

    [SetUp]
    public void StartAndCopy()
    {
        Shell("mkdir -p data/wal; echo old > data/wal/segment");
        Start().ShouldBeFalse();
        if (FileStatus.Of(Data)?.BornNs is null) Assert.Ignore("the file system has no birth times");

        // File times have the resolution of the kernel's tick.
        Eventually.Holds(() =>
        {
            Shell("touch now");
            return FileStatus.Of(Path.Combine(_root, "now"))?.ModifiedNs > FileStatus.Of(Path.Combine(Data, NodeIdentity.FileName))?.ModifiedNs;
        });
        Shell("cp -a data copy; echo new > data/wal/segment");
    }

    [TearDown]
    public void Delete() => Directory.Delete(_root, recursive: true);

    [TestCase("rm -r data; mv copy data")]
    [TestCase("cp -a copy/. data")]
    [TestCase("cp -r copy/. data")]
    [TestCase("rm -r data; cp -rL copy data")]
    [TestCase("tar -C copy -cf - . | tar -C data -xf -")]
    [TestCase("cp -p copy/wal/segment data/wal/part; mv data/wal/part data/wal/segment", Description = "what rsync -a does")]
    [TestCase("rm data/origin* copy/origin*; rm -r data; mv copy data", Description = "of an earlier release")]
    public void A_clone_is_noticed_until_it_is_admitted(string restore)
    {
        Shell(restore);
        Start().ShouldBeTrue();
        Start().ShouldBeTrue("a restart admits nothing");
        (OriginFile.Read(_files, Data)! with { Unadmitted = 0 }).Write(_files, Data);
        Start().ShouldBeFalse();
    }

    [TestCase("true")]
    [TestCase("mv data moved; mv moved data")]
    [TestCase("chown -hR \"$(id -u)\" data; chmod -R go-rwx data; cp -al data backup")]
    [TestCase("rm data/origin*", Description = "an upgrade from an earlier release")]
    [TestCase("echo garbage > data/origin")]
    public void The_original_does_not_wait(string change)
    {
        Shell(change);
        Start().ShouldBeFalse();
    }

    [Test]
    public void A_clone_on_which_an_earlier_release_has_run_does_not_wait()
    {
        Shell("rm -r data; mv copy data");
        Start().ShouldBeTrue();
        NodeIdentity.Open(_files, Data, new Prng(2));
        Start().ShouldBeFalse();
    }

    /// <summary>Whether this start has to wait.</summary>
    private bool Start()
    {
        var origin = CloneDetection.Examine(_files, Data);
        return origin.Unadmitted == NodeIdentity.Open(_files, Data, new Prng(1)).WithData(_files, Data).Incarnation;
    }

    private void Shell(string script) => new ProcessRunner("sh", "-ec", script) { Directory = _root }.Output();
}
