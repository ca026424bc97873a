using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class CloneCheckTests
{
    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-admission-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    /// <summary>
    /// The local socket is open before the store. An admission that wrote the same temporary file as the start would
    /// make the start fail.
    /// </summary>
    [Test]
    public void An_operator_cannot_admit_a_clone_while_its_start_writes_the_origin_file()
    {
        var files = new ObservedFiles();
        var identity = NodeIdentity.Open(files, _directory, new Prng(1));
        new OriginFile(Stamp: 0, identity.Starts + 1, Unadmitted: identity.Incarnation).Write(files, _directory);
        using var metrics = new NodeMetrics("1");
        using var lifecycle = LoneMember.In(_directory, "127.0.0.1:1", "127.0.0.1:2", metrics, _ => { }, out _, files);
        bool? wasAdmitted = null;
        files.BeforeNextOrigin = () => wasAdmitted = lifecycle.TryAdmitClone();
        lifecycle.Open();

        wasAdmitted.ShouldBe(false);
        lifecycle.Node!.Report().State.ShouldBe(NodeState.Cloned);
        lifecycle.TryAdmitClone().ShouldBeTrue();
        lifecycle.Node.Report().State.ShouldNotBe(NodeState.Cloned);
    }

    private sealed class ObservedFiles : IFileSystem
    {
        private readonly OsFileSystem _files = new();

        /// <summary>Runs once, just before the origin file is replaced.</summary>
        public Action? BeforeNextOrigin { get; set; }

        public void Rename(string from, string to)
        {
            if (Path.GetFileName(to) == OriginFile.FileName && BeforeNextOrigin is { } action)
            {
                BeforeNextOrigin = null;
                action();
            }

            _files.Rename(from, to);
        }

        public IFile Open(string path, FileOpenMode mode) => _files.Open(path, mode);

        public bool FileExists(string path) => _files.FileExists(path);

        public IReadOnlyList<string> List(string directory) => _files.List(directory);

        public void CreateDirectory(string directory) => _files.CreateDirectory(directory);

        public void Delete(string path) => _files.Delete(path);

        public void SyncDirectory(string directory) => _files.SyncDirectory(directory);

        public long FreeBytes(string directory) => _files.FreeBytes(directory);

        public IDisposable Lock(string path) => _files.Lock(path);
    }
}
