using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>Examines the data directory of a stopped node. Changes nothing.</summary>
internal static class DataDirectoryInspection
{
    public const string StoreName = "store";
    public const string LogName = "wal";

    /// <summary>Whether a node has ever started with this directory.</summary>
    public static bool IsDataDirectory(IFileSystem fs, string directory) => NodeIdentity.Exists(fs, directory);

    /// <summary>
    /// Reads identity, cluster and manifest, the properties of all tables, and the whole WAL. With <paramref name="everything"/>, it also reads every block
    /// of every table. Corruption goes to <paramref name="onProblem"/>.
    /// </summary>
    /// <exception cref="DiskException">The directory cannot be read.</exception>
    /// <exception cref="NewerReleaseException">A newer release wrote it.</exception>
    /// <exception cref="WalRefusedException">It holds the files of several nodes, or a log of a newer release.</exception>
    public static DataDirectoryReport Inspect(IFileSystem fs, string directory, bool everything, Action<StorageProblem> onProblem)
    {
        ArgumentNullException.ThrowIfNull(fs);
        ArgumentNullException.ThrowIfNull(onProblem);
        var told = new HashSet<StorageProblem>();
        void Tell(StorageProblem problem)
        {
            if (told.Add(problem)) onProblem(problem);
        }

        var identity = Read(() => NodeIdentity.Peek(fs, directory), Tell);
        var cluster = Read(() => ClusterFile.Read(fs, directory), Tell);
        Read(() => PendingCluster.Read(fs, directory), Tell);
        if (identity is not null && Missing(fs, directory, identity) is { } missing) Tell(missing);
        var storePath = Path.Combine(directory, StoreName);
        StorageReport? store = null;
        if (fs.List(storePath).Count > 0)
        {
            store = Read(() => StorageInspection.Inspect(fs, storePath, Tell), Tell);
            if (everything) StorageInspection.Verify(fs, storePath, Tell);
        }

        var log = WalInspection.Inspect(fs, Path.Combine(directory, LogName));
        foreach (var problem in log.Problems) Tell(problem);
        return new DataDirectoryReport(identity, cluster?.Topology, store, log);
    }

    /// <summary>Reports a missing WAL or store, or returns null. A disk may not be mounted, or an operator may have removed a directory.</summary>
    public static StorageProblem? Missing(IFileSystem fs, string directory, NodeIdentity identity)
    {
        if (!identity.HasData) return null;
        (string, Predicate<string>)[] parts = [(LogName, file => WalFormat.TryParseSegmentName(file, out _)), (StoreName, file => file == CurrentFile.Name)];
        foreach (var (name, isThere) in parts)
        {
            var path = Path.Combine(directory, name);
            if (fs.List(path).Any(file => isThere(file))) continue;
            return new StorageProblem(
                path, 0,
                $"{path} is missing or empty, although this node has written to it: if it is a separate disk, mount it and start the node again. "
                + "Without it, the node has lost acknowledged state");
        }

        return null;
    }

    private static T? Read<T>(Func<T?> read, Action<StorageProblem> onProblem)
        where T : class
    {
        try
        {
            return read();
        }
        catch (CorruptionException e)
        {
            onProblem(new StorageProblem(e.Path, e.Offset, e.Message));
            return null;
        }
    }
}

/// <summary>A data directory, read without a node. Unreadable parts are null.</summary>
/// <param name="Store">Also null if the node never was a member.</param>
internal sealed record DataDirectoryReport(NodeIdentity? Identity, Topology? Cluster, StorageReport? Store, WalReport Log)
{
    /// <summary>The identity of the node in its cluster. Null before it was a member.</summary>
    public ClusterMember? Member => Cluster?.Members.FirstOrDefault(member => member.Incarnation == Identity?.Incarnation);
}
