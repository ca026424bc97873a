using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>A node stops reading from a connection, because too many of its requests are in flight.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class LateRequestTests
{
    private static readonly byte[] s_key = "key"u8.ToArray();

    [Test]
    public async Task A_write_that_waits_beyond_its_deadline_has_no_effect()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster.Nodes[0].Endpoint], CoordinatorOnly = true });
        var gets = GetInVain(client, 400);
        await Should.ThrowAsync<KvException>(async () =>
            await client.PutAsync(s_key, "late"u8.ToArray(), WriteOptions.Fast with { Timeout = TimeSpan.FromMilliseconds(100) }));

        // This write follows the late one in the log.
        var next = await client.PutAsync(s_key, "next"u8.ToArray(), new WriteOptions(Condition: WriteCondition.IfAbsent, Timeout: TimeSpan.FromSeconds(60)));
        next.Outcome.ShouldBe(Outcome.Applied);
        foreach (var get in gets) await Should.ThrowAsync<KvException>(get);
    }

    /// <summary>The node does not know how large the answers will be, and would admit few of the gets if they were large.</summary>
    [Test]
    public async Task Gets_that_wait_do_not_block_other_requests()
    {
        using var cluster = new KvdCluster(ClusterOptions.Default);
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster.Nodes[0].Endpoint], CoordinatorOnly = true });
        var gets = GetInVain(client, 200);
        (await client.PutAsync(s_key, "now"u8.ToArray(), WriteOptions.Fast)).Outcome.ShouldBe(Outcome.Applied);
        gets.ShouldAllBe(get => !get.IsCompleted);
        foreach (var get in gets) await Should.ThrowAsync<KvException>(get);
    }

    /// <summary>Starts gets that wait for a revision that never comes.</summary>
    private static List<Task<ReadResult>> GetInVain(KvClient client, int count)
    {
        var never = new ReadOptions(AtLeast: new WireRevision(Term: 1 << 20, Index: 1 << 20, Ticks: 1, Node: 1), Timeout: TimeSpan.FromSeconds(3));
        return [.. Enumerable.Range(0, count).Select(_ => client.GetAsync(s_key, never).AsTask())];
    }
}
