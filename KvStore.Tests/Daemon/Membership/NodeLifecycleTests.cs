using KvStore.Core.Ring;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Hosting;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class NodeLifecycleTests
{
    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-membership-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    /// <summary>The next node of the process counts from 0, and the metrics must not stay constant until it has counted as much.</summary>
    [Test]
    public void What_a_node_has_counted_outlives_it()
    {
        using var metrics = new NodeMetrics("1");
        NodeRunner? runner = null;
        using var lifecycle = LoneMember.In(_directory, "127.0.0.1:1", "127.0.0.1:2", metrics, _ => { }, out _, created: each => runner = each);
        lifecycle.Open();
        Interlocked.Increment(ref lifecycle.Node!.Counters.SnapshotsSent);
        var topology = lifecycle.Cluster!.Topology;
        ClusterMember[] others = [topology.Members[1], topology.Members[2], SimCluster.Member(4)];
        lifecycle.Adopt(topology.Next([topology.Members[0], .. others]).Next(others, Placement.Place(others, topology.PartitionCount)));
        Eventually.Holds(() => runner!.FormerTotals.Sum(counters => counters.SnapshotsSent) == 1);
        lifecycle.Node.ShouldBeNull();
    }
}
