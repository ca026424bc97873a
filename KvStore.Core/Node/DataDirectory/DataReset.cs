using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// Resets the data directory of a node that has lost acknowledged state, so that it rejoins as a new member with an empty WAL and an empty store. The old
/// files stay beside the new ones until the new member has its data.
/// </summary>
internal static class DataReset
{
    private const string FileName = "cluster.next";
    private const string OldPrefix = "old-";

    /// <summary>Besides the data itself, a node needs this much for its WAL and its reserve.</summary>
    private const long SpareBytes = 512L << 20;
    private static readonly string[] s_parts = [DataDirectoryInspection.LogName, DataDirectoryInspection.StoreName];

    /// <summary>Begins the reset. After a crash, <see cref="Finish"/> completes it.</summary>
    /// <param name="cluster">The cluster in whose topology a new member with the same name has replaced this one.</param>
    public static void Begin(IFileSystem files, string directory, ClusterFile cluster)
    {
        cluster.Write(files, directory, FileName);
        Finish(files, directory);
    }

    /// <summary>Completes a reset that was begun, if there is one. Called before anything else reads the directory.</summary>
    public static void Finish(IFileSystem files, string directory)
    {
        if (ClusterFile.Read(files, directory, FileName) is not { } next) return;
        var identity = NodeIdentity.Peek(files, directory);
        if (ClusterFile.Read(files, directory)?.Topology.Members.FirstOrDefault(member => member.Incarnation == identity.Incarnation) is { } old
            && next.Topology.Members.FirstOrDefault(member => member.Name == old.Name) is { } successor && successor.Incarnation != identity.Incarnation)
        {
            foreach (var part in s_parts) SetAside(files, Path.Combine(directory, part), old.Id);
            identity.Successor(files, directory, successor.Incarnation);
        }

        next.Write(files, directory);
        files.Delete(Path.Combine(directory, FileName));
        files.SyncDirectory(directory);
    }

    /// <summary>Returns the file name prefix of each previous member's WAL.</summary>
    public static IReadOnlyList<string> OldWals(IFileSystem files, string directory) =>
    [
        .. files.List(Path.Combine(directory, DataDirectoryInspection.LogName)).Where(name => name.StartsWith(OldPrefix, StringComparison.Ordinal))
            .Select(name => name[..(name.IndexOf('-', OldPrefix.Length) + 1)]).Distinct(),
    ];

    /// <summary>
    /// Deletes the old files once the new member has its data, or when the disk space does not suffice for the rest. The old WALs stay until the cluster has
    /// merged the fast writes that only they may have.
    /// </summary>
    /// <param name="areLogsNeeded">Whether some of these writes are not merged yet.</param>
    /// <exception cref="DiskException">Some or all of the files are still there.</exception>
    public static void DeleteOldFiles(IFileSystem files, string directory, Topology topology, ClusterMember self, bool areLogsNeeded)
    {
        var isOld = s_parts.Select(part => Path.Combine(directory, part)).SelectMany(part => files.List(part).Select(name => Path.Combine(part, name)))
            .ToLookup(path => Path.GetFileName(path).StartsWith(OldPrefix, StringComparison.Ordinal));
        if (!isOld[true].Any()) return;
        var isFed = !topology.Operations.Any(operation => operation.IsOpen && operation.Successor == self.Id.Value);
        if (!isFed && files.FreeBytes(directory) > SpareBytes + (Math.Max(0, LengthOf(files, isOld[true]) - LengthOf(files, isOld[false])) * 5 / 4)) return;
        var logs = Path.Combine(directory, DataDirectoryInspection.LogName);
        foreach (var path in isOld[true])
            if (!areLogsNeeded || Path.GetDirectoryName(path) != logs) files.Delete(path);
    }

    /// <summary>Renames the files of a directory so that a node ignores them. They stay in the directory, because it may be a separate disk.</summary>
    /// <param name="node">The previous member, whose id becomes part of the names.</param>
    internal static void SetAside(IFileSystem files, string directory, NodeId node)
    {
        var names = files.List(directory).Where(name => !name.StartsWith(OldPrefix, StringComparison.Ordinal)).ToList();
        if (names.Count == 0) return;
        foreach (var name in names) files.Rename(Path.Combine(directory, name), Path.Combine(directory, $"{OldPrefix}{node}-{name}"));
        files.SyncDirectory(directory);
    }

    private static long LengthOf(IFileSystem files, IEnumerable<string> paths)
    {
        var bytes = 0L;
        foreach (var path in paths)
        {
            using var file = files.Open(path, FileOpenMode.Read);
            bytes += file.Length;
        }

        return bytes;
    }
}
