using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

[Parallelizable]
internal sealed class MissedDeleteTests
{
    [Test]
    public void A_node_that_missed_a_delete_does_not_bring_the_record_back()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover).With("{t}gone", "old");
        var node = cluster["n3"];
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "{t}gone", "--nearest"), get => get.Out == "old\n");
        node.Kill();
        cluster.WaitForPrimaries();
        cluster.Done("delete", "{t}gone");

        // The marker shares the partition, so a node that has it has also applied the delete.
        cluster.Done("put", "{t}marker", "new");
        node.Start();

        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "{t}marker", "--nearest"), get => get.Out == "new\n");
        Kvctl.Run(node.Endpoint, "get", "{t}gone", "--nearest").ExitCode.ShouldBe(3, "not found");
    }
}
