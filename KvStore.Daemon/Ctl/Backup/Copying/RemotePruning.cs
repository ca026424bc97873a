using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// Deletes the oldest chains of a cluster from a remote. It counts chains, and reads no clock. A wrong clock may have
/// given the newest chain the oldest name, so every chain that the local directory has stays. So do those of other
/// clusters, and those that are dated after the newest local one.
/// </summary>
internal sealed class RemotePruning(Rclone remote, CopyVerification verification, Action<string> warn)
{
    /// <summary>The names of the deleted snapshots.</summary>
    public List<string> Deleted { get; } = [];

    /// <summary>Whether a chain could not be deleted.</summary>
    public bool HasSurplus { get; private set; }

    /// <summary>Deletes what interrupted uploads have left.</summary>
    /// <param name="stored">The names of the remote's files.</param>
    public async Task DeleteUploadsAsync(IEnumerable<string> stored)
    {
        foreach (var name in stored.Where(Rclone.IsUpload))
        {
            try
            {
                await remote.DeleteAsync(name);
            }
            catch (KvException failure)
            {
                WarnOfKept(name, "deleted", failure);
            }
        }
    }

    /// <param name="stored">The names of the remote's files.</param>
    /// <param name="chains">The local chains, oldest first. The last one is completely copied.</param>
    /// <exception cref="KvException">The copy of that one fails its verification. Nothing was deleted.</exception>
    public async Task DeleteChainsAsync(ICollection<string> stored, SnapshotChain[] chains, long keep)
    {
        var newest = Path.GetFileName(chains[^1].SnapshotPath);
        var names = stored
            .Where(name => SnapshotDirectory.TimeOf(name) <= SnapshotDirectory.TimeOf(newest))
            .OrderDescending(StringComparer.Ordinal).ToList();
        if (names.Count <= keep) return;

        // A local file that was damaged after its upload cannot vouch for its copy.
        if (ChainFile.TryRead(chains[^1].SnapshotPath, out _) is not { Head.ClusterId: var cluster }) return;
        var local = chains.Select(chain => Path.GetFileName(chain.SnapshotPath)).ToHashSet();
        var counted = 0;
        foreach (var name in names)
        {
            if (await ClusterOfAsync(name) != cluster) continue;
            if (++counted <= keep || local.Contains(name)) continue;
            await verification.RequireFreshAsync(chains[^1]);
            await DeleteChainAsync(name, stored);
        }
    }

    private async Task DeleteChainAsync(string name, ICollection<string> stored)
    {
        var increments = Path.ChangeExtension(name, SnapshotChain.DirectorySuffix);
        try
        {
            // The snapshot goes last, so that the next run finds what an interrupted one has left.
            if (stored.Contains($"{increments}/")) await remote.DeleteIncrementsAsync(increments);
            await remote.DeleteAsync(name);
            Deleted.Add(name);
        }
        catch (KvException failure)
        {
            HasSurplus = true;
            WarnOfKept(name, "deleted", failure);
        }
    }

    private async Task<UInt128?> ClusterOfAsync(string name)
    {
        try
        {
            using var head = new MemoryStream(await remote.ReadHeadAsync(name));
            return new SnapshotReader(head).Head.ClusterId;
        }
        catch (Exception failure) when (failure is SnapshotException or KvException)
        {
            WarnOfKept(name, "read", failure);
            return null;
        }
    }

    private void WarnOfKept(string name, string action, Exception failure) => warn(RawArguments.Printable(
        $"kvctl: {remote.PathOf(name)} is kept, because it cannot be {action}: {failure.Message}"));
}
