using KvStore.Core.Primitives;
using KvStore.Tests.Chaos.Network;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Chaos.Nodes;

/// <summary>Nodes in namespaces, the wire between them, and the cluster that they form.</summary>
internal sealed class ChaosCluster : IDisposable
{
    /// <summary>
    /// Sets small limits, so that WAL segments are recycled, tables are flushed and compacted, and a node that was down for long needs a snapshot.
    /// </summary>
    public static readonly IReadOnlyDictionary<string, string> NodeEnvironment = new Dictionary<string, string>
    {
        ["KVD_NETWORK__INSECURE"] = "true",
        ["KVD_STORAGE__MEMTABLE"] = "8MiB",
        ["KVD_STORAGE__BLOCK_CACHE"] = "8MiB",
        ["KVD_STORAGE__WAL_SEGMENT"] = "4MiB",
        ["KVD_STORAGE__WAL_RETENTION"] = "16MiB",
    };

    private const int FormWithinSeconds = 60;

    private readonly string _directory;
    private readonly string _clockLibrary;
    private readonly ChaosJournal _journal;
    private readonly List<ChaosNode> _all = [];
    private volatile IReadOnlyList<ChaosNode> _nodes = [];

    public ChaosCluster(int nodes, int partitions, string directory, Prng random, ChaosJournal journal)
    {
        (_directory, _journal, Partitions) = (directory, journal, partitions);
        Wire = new Wire(random);
        _clockLibrary = ClockShim.Build(directory);
        Directory.CreateDirectory(Path.Combine(directory, "logs"));
        for (var i = 0; i < nodes; i++) Add();
    }

    public int Partitions { get; }

    public Wire Wire { get; }

    /// <summary>The members, and those that are about to join. Thread-safe.</summary>
    public IReadOnlyList<ChaosNode> Nodes => _nodes;

    public string[] Endpoints => [.. Nodes.Select(n => n.Endpoint)];

    /// <summary>Returns a node by its number, even if it has left.</summary>
    public ChaosNode this[int number]
    {
        get
        {
            lock (_all) return _all[number - 1];
        }
    }

    /// <summary>Another node, with an empty disk. The cluster gives it the next number, as is done here. It does not run yet.</summary>
    public ChaosNode Add()
    {
        lock (_all)
        {
            var number = _all.Count + 1;
            if (number > Wire.MaxNodes) throw new InvalidOperationException($"there were {Wire.MaxNodes} nodes already");
            SystemTool.Run("ip", "netns", "add", Wire.NamespaceOf(number));
            Wire.Attach(number);
            var node = new ChaosNode(number, _directory, _clockLibrary, _journal);
            _all.Add(node);
            _nodes = [.. _nodes, node];
            return node;
        }
    }

    /// <summary>Forgets a node that has left the cluster.</summary>
    public void Remove(ChaosNode node)
    {
        lock (_all) _nodes = [.. _nodes.Where(each => each != node)];
        node.Retire();
    }

    /// <summary>Starts all nodes and makes them a cluster that takes writes.</summary>
    public void Form()
    {
        foreach (var node in Nodes) node.Start();
        var endpoints = string.Join(',', Endpoints);
        KvdCluster.Form([.. Nodes.Select(node => node.LocalSocket)], Partitions);
        Eventually.Holds(
            () => Kvctl.Run(endpoints, "cluster", "status", "--json"), r =>
                r.ExitCode == 0 && r.Json.GetProperty("without_primary").GetInt32() == 0, TimeSpan.FromSeconds(FormWithinSeconds));
    }

    public void Dispose()
    {
        foreach (var node in _all) node.Dispose();
    }
}
