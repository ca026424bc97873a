using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Releases;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.Checkers;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>An engine on a simulated disk, with everything small so that flushes and compactions happen often.</summary>
internal sealed class SimEngine : IDisposable
{
    public const string Directory = "/data/storage";

    public SimEngine(ulong seed, SimDisk? disk = null, StorageOptions? options = null, RecordingListener? listener = null)
    {
        Listener = listener ?? new RecordingListener();
        Disk = disk ?? new SimDisk(seed);
        Scheduler = new SimScheduler(seed);
        Engine = StorageEngine.Open(Disk, Directory, options ?? SmallOptions, Scheduler, Scheduler, Listener);
        Engine.Prefixes.OnExclusion = new ExclusionChecker(Disk, Invariant.Fail).Check;
    }

    public static StorageOptions SmallOptions => new()
    {
        MemTableBytes = 48 << 10,
        TableBytes = 12 << 10,
        TableRecords = 150,
        BaseLevelBytes = 24 << 10,
        BlockCacheBytes = 256 << 10,
        Level0CompactionTables = 2,
        Level0BurstTables = 0,
        CompactionLanes = 2,
        CompactionBytesPerSecond = 0,
        ReservedSpaceBytes = 0,
        BallastBytes = 0,
        StepBytes = 2 << 10,
        PoisonFreedMemory = true,
    };

    public SimDisk Disk { get; }

    public SimScheduler Scheduler { get; }

    public RecordingListener Listener { get; }

    public StorageEngine Engine { get; }

    /// <summary>Opens a copy of the store that a release has recorded for its first node.</summary>
    public static SimEngine OfRelease(string commit, StorageOptions? options = null)
    {
        using var release = new Release(commit);
        var disk = new SimDisk(1);
        foreach (var path in System.IO.Directory.GetFiles(release.PathOf("n1/store")))
            disk.SetContent($"{Directory}/{Path.GetFileName(path)}", File.ReadAllBytes(path));
        return new SimEngine(1, disk, options);
    }

    /// <summary>Closes the engine. Readers must have released their pins by then.</summary>
    public void Dispose()
    {
        Engine.Dispose();
        Engine.Chunks.UsedBytes.ShouldBe(0, "memory was leaked");
    }

    /// <summary>The process is gone: nothing of it runs any more, nothing reaches the disk. Only memory is given back.</summary>
    public void Abandon()
    {
        Disk.SwitchOff();
        Scheduler.Kill();
        Engine.Dispose();
    }
}
