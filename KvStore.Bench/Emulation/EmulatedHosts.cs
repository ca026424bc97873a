using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>The hosts of one cluster: the network's namespaces, each with a new disk.</summary>
internal sealed class EmulatedHosts(EmulatedNetwork network, string dataParent) : IServerHosts, IDisposable
{
    private readonly DataDirectory _mounts = new(dataParent, "disks");
    private readonly List<EmulatedDisk> _disks = [];

    public IReadOnlyList<EmulatedDisk> Disks => _disks;

    public IEnumerable<EmulatorProcess> Emulators => _disks.Select(static disk => disk.Process).Append(network.Process);

    /// <summary>Mounts the disks. Disks and links then have no delay.</summary>
    public Task StartAsync(int disks)
    {
        for (int disk = 0; disk < disks; disk++)
            _disks.Add(new EmulatedDisk(_mounts.Sub($"{disk}")));
        Use(Profile.Instant);
        return Task.WhenAll(_disks.Select(static disk => disk.MountAsync()));
    }

    public void Use(Profile profile, int nearServer = 0)
    {
        network.Use(profile, nearServer);
        _disks.ForEach(disk => disk.Use(profile.Disk));
    }

    public string AddressOf(int server) => EmulatedNetwork.AddressOf(server);

    public string DirectoryOf(int server) => _disks[server].Path;

    public string[] CommandPrefix(int server) => network.CommandPrefix(server);

    public void Dispose()
    {
        Parallel.ForEach(_disks, static disk => disk.Dispose());
        _mounts.Dispose();
    }
}
