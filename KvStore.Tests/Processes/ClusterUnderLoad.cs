using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>A base for tests that attack one node of a cluster. Sixteen well-behaved clients must not notice.</summary>
internal abstract class ClusterUnderLoad
{
    protected KvdCluster Cluster { get; private set; } = null!;

    protected SteadyLoad Load { get; private set; } = null!;

    protected KvdProcess Victim => Cluster.Nodes[0];

    [OneTimeSetUp]
    public void StartCluster() => Cluster = new KvdCluster(new ClusterOptions { Partitions = 64 });

    [OneTimeTearDown]
    public void StopCluster() => Cluster.Dispose();

    [SetUp]
    public async Task StartLoad()
    {
        Load = await SteadyLoad.StartAsync(Cluster);
        Load.Advance(500);
    }

    [TearDown]
    public async Task TheLoadGoesOnWithoutErrors()
    {
        try
        {
            Cluster.Nodes.ShouldAllBe(n => n.IsRunning);
            Load.Advance(500);
        }
        finally
        {
            await Load.DisposeAsync();
        }
    }
}
