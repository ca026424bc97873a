using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>What a client sees when it sets no options.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class DefaultsTests
{
    private const int Rounds = 1_000;

    [TestCase(false)]
    [TestCase(true)]
    public async Task A_put_through_one_node_is_read_through_another(bool underLoad)
    {
        using var cluster = new KvdCluster(new ClusterOptions { Partitions = 64 });
        var clients = await Task.WhenAll(
            cluster.Nodes.Select(node => KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Endpoint], CoordinatorOnly = true })));
        using var enough = new CancellationTokenSource();
        var load = underLoad ? Enumerable.Range(0, 16).Select(n => PutAsync(clients[n % 3], n, enough.Token)).ToArray() : [];
        for (var i = 0; i < Rounds; i++)
        {
            var (key, value) = (Encoding.UTF8.GetBytes($"key{i % 40}"), Encoding.UTF8.GetBytes($"{i}"));
            (await clients[i % 3].PutAsync(key, value)).Achieved.ShouldBe(WriteMode.Strong);
            var read = await clients[(i + 1 + (i / 3 % 2)) % 3].GetAsync(key);
            (Encoding.UTF8.GetString(read.Value.Span), read.Achieved).ShouldBe(($"{i}", ReadConsistency.Local));
        }

        await enough.CancelAsync();
        await Task.WhenAll(load);
        foreach (var client in clients) await client.DisposeAsync();
    }

    private static async Task PutAsync(KvClient client, int loop, CancellationToken enough)
    {
        var value = new byte[1_000];
        for (var i = 0; !enough.IsCancellationRequested; i++)
            await client.PutAsync(Encoding.UTF8.GetBytes($"load{loop}/{i % 1_000}"), value, default, CancellationToken.None);
    }
}
