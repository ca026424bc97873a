using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation.Checkers;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>Runs the node of one process on the simulated scheduler and network. Closing a node flushes nothing, like kill -9.</summary>
internal sealed class SimNodeRunner(SimCluster cluster, SimProcess process) : INodeRunner
{
    private const long RedialNs = 1_000_000_000;

    private Action<Exception> _failed = _ => { };
    private Topology? _topology;

    /// <summary>The node whose store is open. It stays here between <see cref="TryDetach"/> and <see cref="Close"/>.</summary>
    private KvNode? _opened;
    private Action? _beforeClose;

    public KvNode? Node { get; private set; }

    /// <summary>Checks the store that was opened last.</summary>
    public ExclusionChecker? Exclusions { get; private set; }

    private SimHost Host => process.Host;

    public void Open(NodeId self, NodeIdentity identity, ClusterFile file, NodeCallbacks callbacks)
    {
        cluster.Note(_topology = file.Topology);
        cluster.Starts.Add((self.Value, cluster.World.NowNs));
        var scheduler = Host.Scheduler = new NodeScheduler(cluster.World) { PowerCut = process.OnPowerCut };
        scheduler.SyncDelayNs = Host.SyncDelayNs;
        if (cluster.WalBytesPerSecond is > 0 and var bandwidth)
            scheduler.TotalWriteNs = () => Host.Disk.BytesWritten * (1_000_000_000 / bandwidth);
        Host.Disk.Syncing = cluster.World.OnSync;
        scheduler.Fatal = cause =>
        {
            process.Fatal(cause);
            return cluster.Failed is not null;
        };
        _failed = cause =>
        {
            process.Enter(() => callbacks.Failed(cause));
            if (cause is DurableStateLostException or DivergedLogException) process.Report(cause);
            if (cause is RemovedException) cluster.World.After(RedialNs, Redial);
        };
        var seams = new NodeSeams(
            Host.Disk, Host.Clock, scheduler, cluster.Network.For(self), new SimLog(cluster, Host), new DeafObserver(), cluster.World.Random.Fork(), _failed)
        {
            Secret = new Prng(identity.Incarnation ^ identity.Boot).NextUInt64(),
        };
        try
        {
            _opened = KvNode.Open(seams, process.Host.Options ?? cluster.Options, identity, self, file.Topology, SimCluster.Directory);
            callbacks.Opened(_opened);
        }
        catch
        {
            scheduler.Kill();
            throw;
        }

        // The failure is an event of its own, because the node would turn an exception into an error reply.
        Exclusions = new(Host.Disk, wrong => cluster.World.After(0, () => Invariant.Fail($"{Host.Name}: {wrong}")));
        _opened.Storage.Prefixes.OnExclusion = Exclusions.Check;
        _opened.Learned = newer => process.Enter(() => callbacks.Learned(newer));
        Node = _opened;
    }

    public void Start(bool withLinks)
    {
        Node!.Start();
        if (withLinks) StartLinks();
    }

    public void StartLinks() => cluster.Network.Attach(Node!.Self, Node, Host.Scheduler, _failed);

    public void Adopt(ClusterFile file)
    {
        foreach (var member in _topology!.Members.Where(member => file.Topology.Find(member.Id) is null)) cluster.Network.CloseRemoved(Node!.Self, member.Id);
        cluster.Note(_topology = file.Topology);
    }

    public bool TryDetach(Action? beforeClose = null)
    {
        if (Node is not { } node) return false;
        cluster.Network.Detach(node.Self);
        (Node, _beforeClose) = (null, beforeClose);
        return true;
    }

    public void Close()
    {
        if (Node is not null || _opened is null) return;
        try
        {
            _beforeClose?.Invoke();
        }
        catch (IOException e)
        {
            process.Fatal(e);
            throw;
        }

        Host.Scheduler.Kill();
        Dispose();
    }

    /// <summary>Frees what the end of a process frees.</summary>
    public void Dispose()
    {
        _opened?.Abandon();
        (Node, _opened, _beforeClose) = (null, null, null);
    }

    /// <summary>A real node dials its peers again after they have refused it, and so is told again that it was removed.</summary>
    private void Redial()
    {
        if (Node is { } node && !cluster.Network.IsAttached(node.Self)) StartLinks();
    }
}
