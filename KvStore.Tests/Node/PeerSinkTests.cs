using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class PeerSinkTests
{
    private const int MiB = 1 << 20;

    /// <summary>Each node limits what its own clients take. A client that asks all nodes could otherwise fill the memory of a leader.</summary>
    [Test]
    public void Requests_that_other_nodes_pass_on_share_a_memory_by_the_host_of_the_client()
    {
        var node = BareNode.With();
        var greedy = new[] { 2, 3 }.Select(peer => new PeerSink(node, new NodeId((ushort)peer), new ClientAddress(1, 1))).ToList();
        for (var i = 0; i < 256; i++) greedy[i % 2].TryKeep(MiB).ShouldBeTrue();
        greedy.ShouldAllBe(sink => !sink.TryKeep(1));
        new PeerSink(node, new NodeId(2), new ClientAddress(2, 1)).TryKeep(100 * MiB).ShouldBeTrue();
        greedy[0].Forget(128 * MiB);
        greedy[1].TryKeep(1).ShouldBeTrue();
    }
}
