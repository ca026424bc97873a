using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>A client requests more data than a node may buffer for it.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class LargeAnswersTests
{
    private const int Gets = 40;

    /// <summary>The node does not know yet how large the answers are.</summary>
    [Test]
    public async Task The_first_gets_of_a_connection_are_queued_and_served_by_any_node()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        var key = "large"u8.ToArray();
        await using (var writer = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster.Nodes[0].Endpoint] }))
        {
            var value = new byte[Limits.ValueBytes];
            new Random(1).NextBytes(value);
            await writer.PutAsync(key, value, WriteOptions.Strong with { Timeout = TimeSpan.FromSeconds(60) });
        }

        foreach (var node in cluster.Nodes)
        {
            await using var client =
                await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Endpoint], CoordinatorOnly = true, Timeout = TimeSpan.FromSeconds(60) });
            var lengths = await Task.WhenAll(Enumerable.Range(0, Gets).Select(async _ => (await client.GetAsync(key, ReadOptions.Quorum)).Value.Length));
            lengths.ShouldAllBe(length => length == Limits.ValueBytes);
        }

        foreach (var node in cluster.Nodes) (await node.MetricAsync("kvd_overload_rejections_total")).ShouldBe(0, node.Log);
    }
}
