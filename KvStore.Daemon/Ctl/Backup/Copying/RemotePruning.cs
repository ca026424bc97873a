using KvStore.Daemon.Backup;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// Deletes the oldest chains of a cluster from a remote. It counts chains, and reads no clock. A wrong clock may have
/// given the newest chain the oldest name, so every chain that the local directory has stays. So do those of other
/// clusters, and those that are dated after the newest local one.
/// </summary>
/// <param name="stored">The sizes of the remote's files by name.</param>
internal sealed class RemotePruning(Rclone remote, Dictionary<string, long> stored, Action<string> warn)
{
    /// <summary>Returns the names of the deleted snapshots.</summary>
    /// <param name="chains">The local chains, oldest first. The last one is completely copied.</param>
    public async Task<List<string>> RunAsync(SnapshotChain[] chains, long keep)
    {
        var newest = Path.GetFileName(chains[^1].SnapshotPath);
        var names = stored.Keys
            .Where(name => SnapshotDirectory.TimeOf(name) <= SnapshotDirectory.TimeOf(newest))
            .OrderDescending(StringComparer.Ordinal).ToList();
        var deleted = new List<string>();
        if (names.Count <= keep) return deleted;

        // A local file that was damaged after its upload cannot vouch for its copy.
        if (ChainFile.TryRead(chains[^1].SnapshotPath, out _) is not { Head.ClusterId: var cluster }) return deleted;
        var local = chains.Select(chain => Path.GetFileName(chain.SnapshotPath)).ToHashSet();
        var counted = 0;
        foreach (var name in names)
        {
            if (await ClusterOfAsync(name) != cluster) continue;
            if (++counted <= keep || local.Contains(name)) continue;

            // The snapshot goes last, so that the next run finds what an interrupted one has left.
            await remote.DeleteIncrementsAsync(Path.ChangeExtension(name, SnapshotChain.DirectorySuffix));
            await remote.DeleteAsync(name);
            deleted.Add(name);
        }

        return deleted;
    }

    private async Task<UInt128?> ClusterOfAsync(string name)
    {
        using var head = new MemoryStream(await remote.ReadHeadAsync(name));
        try
        {
            return new SnapshotReader(head).Head.ClusterId;
        }
        catch (SnapshotException e)
        {
            warn($"kvctl: {remote.PathOf(name)} is kept, because it cannot be read: {e.Message}");
            return null;
        }
    }
}
