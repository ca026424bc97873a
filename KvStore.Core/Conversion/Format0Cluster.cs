using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;

namespace KvStore.Core.Conversion;

/// <summary>The named directories are not those of one stopped cluster of format 0.</summary>
internal sealed class WrongDirectoriesException(string message) : Exception(message);

/// <summary>The data directories of a stopped cluster of format 0. They are locked, so that no node starts on them, and only read.</summary>
internal sealed class Format0Cluster : IDisposable
{
    private readonly List<IDisposable> _locks = [];
    private readonly List<Format0Node> _nodes = [];

    /// <summary>Reads the small files, the manifests and the logs.</summary>
    /// <param name="directories">Full paths.</param>
    /// <param name="warn">Gets a sentence for each directory that is corrupt or missing.</param>
    /// <exception cref="WrongDirectoriesException">A directory has another format or belongs to another cluster, or two are of the same node.</exception>
    /// <exception cref="DiskException">A node runs on a directory, or this process may not read one.</exception>
    public Format0Cluster(IFileSystem fs, IReadOnlyList<string> directories, Action<string> warn)
    {
        Files = fs;
        var found = directories.Select(directory => Examine(fs, directory)).ToList();
        Topology = CommonTopology(found);
        var members = MembersOf(found, warn);
        try
        {
            // Locking would create a missing file. No node runs without it.
            foreach (var path in directories.Select(directory => Path.Combine(directory, NodeLock.FileName)).Where(fs.FileExists)) _locks.Add(fs.Lock(path));
            foreach (var member in Topology.Members) Add(member, members.GetValueOrDefault(member), warn);
            foreach (var node in _nodes)
            {
                node.ReadLogs(AppliedEverywhere);
                if (node.LogCorruption is { } corruption) warn($"the log of {node.Member.Name} is read only up to its corruption: {corruption.Message}");
            }
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    private sealed record Examined(string Directory, ulong? Incarnation, Format0Topology? Topology);

    public UInt128 ClusterId => Topology.ClusterId;

    public int Partitions => Topology.Replicas.Count;

    /// <summary>Whether the whole log of every member was read. Otherwise fast writes that only one node had may be missing.</summary>
    public bool HasAllLogs => _nodes.Count(node => node.LogCorruption is null) == Topology.Members.Count;

    internal IFileSystem Files { get; }

    internal Format0Topology Topology { get; }

    /// <summary>The readable nodes that have a replica of the partition.</summary>
    internal IEnumerable<Format0Node> NodesOf(PartitionId partition) => _nodes.Where(node => node.Manifest.Partitions.ContainsKey(partition));

    public void Dispose()
    {
        foreach (var node in _nodes) node.Dispose();
        foreach (var held in _locks) held.Dispose();
    }

    private static Examined Examine(IFileSystem fs, string directory)
    {
        var (identity, cluster) = (Format0.Content(fs, directory, Format0.IdentityName), Format0.Content(fs, directory, Format0Topology.FileName));
        var examined = new Examined(directory, Format0.TryDecodeIdentity(identity), Format0Topology.TryDecode(cluster));
        if (examined is not { Incarnation: null, Topology: null }) return examined;
        if (identity.Length == 0)
            throw new WrongDirectoriesException(
                $"'{directory}' is not the data directory of a node: it has no file 'identity'. Name what [node] data_dir names");
        if (Storage.SmallFile.IsIntact(identity, "KVDIDENT"u8))
            throw new WrongDirectoriesException(
                $"'{directory}' does not have data format 0, so it needs no conversion. For a snapshot of its cluster, use 'kvctl snapshot save'");
        return examined;
    }

    private static Format0Topology CommonTopology(List<Examined> found)
    {
        if (found.Find(one => one.Topology is not null) is not { Topology: { } topology } first)
            throw new WrongDirectoriesException(
                "none of the directories has an intact file 'cluster' of data format 0. Name the directories of the cluster's members");
        if (found.Find(one => one.Topology is { } other
            && (other.ClusterId != topology.ClusterId || !other.Members.SequenceEqual(topology.Members))) is { } foreign)
        {
            throw new WrongDirectoriesException(
                $"'{first.Directory}' (cluster {topology.ClusterId:x32}) and "
                + $"'{foreign.Directory}' (cluster {foreign.Topology!.ClusterId:x32}) belong to different clusters. "
                + "Convert each cluster by itself");
        }

        return topology;
    }

    private Dictionary<Format0Member, string> MembersOf(List<Examined> found, Action<string> warn)
    {
        var directories = new Dictionary<Format0Member, string>();
        foreach (var (directory, incarnation, _) in found)
        {
            if (incarnation is null) warn($"'{directory}' is left out: its file 'identity' is corrupt or missing");
            else if (Topology.Members.FirstOrDefault(member => member.Incarnation == incarnation) is not { } member)
                warn($"'{directory}' is left out: its node is not a member of this cluster");
            else if (!directories.TryAdd(member, directory))
                throw new WrongDirectoriesException(
                    $"'{directories[member]}' and '{directory}' are both of the node {member.Name}. Name each node once, by its newest directory");
        }

        return directories;
    }

    private void Add(Format0Member member, string? directory, Action<string> warn)
    {
        try
        {
            if (directory is null) warn($"the directory of {member.Name} is missing");
            else _nodes.Add(new Format0Node(Files, directory, member));
        }
        catch (IOException failure) when (CorruptionException.Of(failure) is { } corruption)
        {
            warn($"the directory of {member.Name} is left out: {corruption.Message}");
        }
    }

    private LogIndex AppliedEverywhere(PartitionId partition) => NodesOf(partition).Min(node => node.Manifest.Partitions[partition].Applied.Index);
}
