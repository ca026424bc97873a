using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>An event loop submits to a log on real threads and files. The simulation has neither a spare thread nor direct writes.</summary>
[NonParallelizable]
internal sealed class WalOnLoopTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly WalOptions Options = new() { SegmentBytes = 128 << 10 };

    private readonly WalWriteBuffer _buffer = new();
    private ConcurrentQueue<Exception> _fatal = null!;
    private DirectoryInfo _directory = null!;
    private HeldSyncs _files = null!;
    private EventLoops _loops = null!;
    private WriteAheadLog _log = null!;
    private WalListenerLog _listener = null!;
    private ulong _index;

    [SetUp]
    public void Open()
    {
        (_directory, _files, _fatal, _index) = (Directory.CreateTempSubdirectory("kvd-wal-"), new HeldSyncs(), new ConcurrentQueue<Exception>(), 0);
        _loops = new EventLoops(1, _fatal.Enqueue);
        _log = OpenLog();
    }

    [TearDown]
    public void Close()
    {
        _files.Gate.Set();
        _log.Dispose();
        _loops.Dispose();
        _files.Gate.Dispose();
        _directory.Delete(recursive: true);
        _fatal.ShouldBeEmpty();
    }

    [Test]
    public void A_lone_record_is_synced_by_the_loop_and_many_by_the_log()
    {
        AwaitDurable(Submit(1));
        AwaitDurable(Submit(50));
        _files.Syncers.ShouldBe(["loop-0", "wal"]);
    }

    [Test]
    public void The_loop_keeps_running_while_its_thread_waits_for_the_disk()
    {
        _files.Gate.Reset();
        Submit(1);
        Eventually.Holds(() => !_files.Syncers.IsEmpty);

        // Each submission is an item of the loop.
        var last = Enumerable.Range(0, 10).Select(_ => Submit(1)).Last();
        _log.Durable.ShouldBeLessThan(new Lsn(1));
        _files.Gate.Set();
        AwaitDurable(last);
        _files.Syncers.ShouldBe(["loop-0", "wal"]);
    }

    /// <summary>It is the first sync, because a later record could find the log busy, and go to its thread.</summary>
    [Test]
    public void A_sync_that_fails_on_the_loop_stops_the_log_and_confirms_nothing()
    {
        _files.Failure = new DiskException("fdatasync", "segment", 5, "Input/output error");
        Submit(1);
        Eventually.Holds(() => _listener.Failure is not null);

        // The kernel reports a lost write only once, so a second sync would succeed.
        _files.Failure = null;
        _log.Dispose();
        (_listener.Failures, _listener.Durable, _log.Durable).ShouldBe((1, new Lsn(0), new Lsn(0)));
        _files.Syncers.ShouldBe(["loop-0"]);
    }

    /// <summary>Either thread may open a segment.</summary>
    [Test]
    public void Records_of_both_threads_survive_a_restart()
    {
        var random = new Random(1);
        for (var i = 0; i < 200; i++)
        {
            var last = Submit(random.Next(4) == 0 ? 5 : 1);
            if (random.Next(2) == 0) AwaitDurable(last);
        }

        _log.Dispose();
        _log = OpenLog();
        _log.Durable.ShouldBe(new Lsn(_index));
    }

    private WriteAheadLog OpenLog() => WriteAheadLog.Open(
        _files, _directory.FullName, Options, WalHarness.Identity, new Prng(1), new SystemClock(), new ThreadPoolScheduler(_fatal.Enqueue, _loops),
        _listener = new WalListenerLog(), new WalModel()).Log!;

    private Lsn Submit(int records)
    {
        var submitted = new TaskCompletionSource<Lsn>();
        _loops[0].Post(new WorkItem(() =>
        {
            for (var i = 0; i < records; i++) _buffer.AddEntry(new PartitionId(1), new Term(1), new LogIndex(++_index), "data"u8);
            submitted.SetResult(_log.Submit(_buffer, new WalAddress[records]));
        }));
        submitted.Task.Wait(Timeout).ShouldBeTrue("the loop runs");
        return submitted.Task.Result;
    }

    private void AwaitDurable(Lsn lsn) => SpinWait.SpinUntil(() => _log.Durable >= lsn, Timeout).ShouldBeTrue();

    /// <summary>Notes which threads sync batches, and holds them while the gate is closed.</summary>
    private sealed class HeldSyncs : IFileSystem
    {
        private readonly OsFileSystem _os = new();

        public ManualResetEventSlim Gate { get; } = new(initialState: true);

        public ConcurrentQueue<string?> Syncers { get; } = new();

        public DiskException? Failure { get; set; }

        public IFile Open(string path, FileOpenMode mode) => mode == FileOpenMode.WriteDirect ? new HeldFile(this, _os.Open(path, mode)) : _os.Open(path, mode);

        public bool FileExists(string path) => _os.FileExists(path);

        public IReadOnlyList<string> List(string directory) => _os.List(directory);

        public void CreateDirectory(string directory) => _os.CreateDirectory(directory);

        public void Rename(string from, string to) => _os.Rename(from, to);

        public void Delete(string path) => _os.Delete(path);

        public void SyncDirectory(string directory) => _os.SyncDirectory(directory);

        public long FreeBytes(string directory) => _os.FreeBytes(directory);

        public IDisposable Lock(string path) => _os.Lock(path);
    }

    /// <summary>The log only writes to this file.</summary>
    private sealed class HeldFile(HeldSyncs owner, IFile file) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public void DataSync()
        {
            owner.Syncers.Enqueue(Thread.CurrentThread.Name);
            owner.Gate.Wait();
            if (owner.Failure is { } failure) throw failure;
            file.DataSync();
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes) => file.Write(offset, bytes);

        public (long From, long To) DropCached(long offset, long length) => file.DropCached(offset, length);

        public void Dispose() => file.Dispose();

        public int Read(long offset, Span<byte> buffer) => throw new NotSupportedException();

        public bool TryReadNow(long offset, Span<byte> buffer) => throw new NotSupportedException();

        public void WriteBack(long length) => throw new NotSupportedException();

        public void Allocate(long length) => throw new NotSupportedException();

        public void Truncate(long length) => throw new NotSupportedException();
    }
}
