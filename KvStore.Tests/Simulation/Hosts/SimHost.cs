using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>A simulated machine. Its address, disk and clock outlast its processes, and also its member: after a rejoin it has another id.</summary>
internal sealed class SimHost(SimWorld world, string name, string address, SimDisk disk)
{
    public string Name { get; } = name;

    public string Address { get; } = address;

    public SimDisk Disk { get; set; } = disk;

    /// <summary>The section [cluster] of its next process. The name of the secret file stands for its content.</summary>
    public StaticCluster? Cluster { get; set; }

    /// <summary>The setting node.zone of its next process.</summary>
    public string Zone { get; set; } = "";

    /// <summary>How long each sync of the WAL takes without a fault, in every process of this host.</summary>
    public long SyncDelayNs { get; set; }

    /// <summary>Replaces the cluster's options in every process of this host.</summary>
    public NodeOptions? Options { get; set; }

    public SimClock Clock { get; } = new(world);

    /// <summary>The ids of the members that topologies have placed at this address, oldest first.</summary>
    public List<int> Ids { get; } = [];

    /// <summary>The newest of <see cref="Ids"/>, or 0 before the host has joined.</summary>
    public int Id => Ids.Count > 0 ? Ids[^1] : 0;

    /// <summary>Null while the host is down.</summary>
    public SimProcess? Process { get; set; }

    /// <summary>The scheduler of the node that was opened last.</summary>
    public NodeScheduler Scheduler { get; set; } = new(world);

    /// <summary>Null while the host is down, has not joined, or is quarantined.</summary>
    public KvNode? Node => Process?.Runner.Node;
}
