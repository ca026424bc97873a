using KvStore.Bench.Emulation;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Gives each node an emulated disk of the benchmarks, which a small load saturates.</summary>
internal sealed class NarrowDisks(KvdCluster cluster) : IDisposable
{
    public const int MBps = 5;

    private readonly List<EmulatedDisk> _disks = [];

    /// <summary>Runs in the process of an emulator, which is this program with <see cref="Emulator.Verb"/>.</summary>
    public static int Emulate(string kind, string[] descriptors)
    {
        Emulator.Create(kind, Array.ConvertAll(descriptors, int.Parse)).Run();
        return 0;
    }

    /// <summary>Creates the emulators' mount namespace, without the disks. An open descriptor keeps it alive.</summary>
    public static void PrepareEmulators()
    {
        using var outside = new BackgroundProcess("unshare", "--mount", "sh", "-c", "echo $$; exec sleep 1d");
        Environment.SetEnvironmentVariable(
            "KVD_BENCH_FIRST_MOUNTS", $"{Libc.Open($"/proc/{outside.Pids()[0]}/ns/mnt", 0)}");
    }

    /// <summary>Call it before the nodes start.</summary>
    public async Task MountAsync()
    {
        foreach (var node in cluster.Nodes)
        {
            _disks.Add(new EmulatedDisk(node.DataDirectory));
            await _disks[^1].MountAsync();
        }
    }

    public void Throttle() => _disks.ForEach(disk => disk.Use(Profile.Cloud.Disk with { MBps = MBps }));

    public void Unthrottle() => _disks.ForEach(disk => disk.Use(Profile.Instant.Disk));

    /// <summary>Ends the nodes too, because they use the disks.</summary>
    public void Dispose()
    {
        Unthrottle();
        cluster.Nodes.ForEach(node => node.KeepStatus());
        cluster.Nodes.ForEach(node => node.Kill());
        _disks.ForEach(disk => disk.Dispose());
    }
}
