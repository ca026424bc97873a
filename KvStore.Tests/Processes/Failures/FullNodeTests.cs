using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Clients have taken all connection slots of a node.</summary>
[TestFixture]
[Parallelizable]
internal sealed class FullNodeTests
{
    private const int MaxClients = 16;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Test]
    public async Task Other_nodes_still_get_in_and_clients_are_told()
    {
        var variables = new Dictionary<string, string> { ["KVD_NETWORK__MAX_CONNECTIONS"] = $"{MaxClients}" };
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Variables = variables });
        var full = cluster["n3"];
        var idle = new List<RawConnection>();
        for (var i = 0; i < MaxClients; i++) idle.Add(await RawConnection.HandshakeAsync(full));
        var refused = await Should.ThrowAsync<KvException>(() => KvClient.ConnectAsync(new KvClientOptions { Endpoints = [full.Endpoint] }));
        (refused.Code, refused.Message).ShouldBe((KvError.Overloaded, $"this node has {MaxClients} clients, its limit (network.max_connections)"));
        (await full.MetricAsync("kvd_overload_rejections_total")).ShouldBeGreaterThan(0);

        // The link between n1 and n2 is gone, so n2 needs a new connection to n3 for a majority.
        cluster["n1"].Kill();
        cluster["n2"].Kill();
        cluster["n2"].Start();
        await Eventually.HoldsAsync(() => PutsAsync(cluster["n2"]), Timeout);
        idle.ForEach(connection => connection.Dispose());
    }

    [Test]
    public async Task A_host_with_fewer_connections_gets_one_from_the_host_with_the_most()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        using var node = new KvdProcess("n1", directory.FullName, new Dictionary<string, string> { ["KVD_NETWORK__MAX_CONNECTIONS"] = $"{MaxClients}" });
        node.Start();
        await Eventually.HoldsAsync(async () =>
        {
            using var first = await RawConnection.TryHandshakeAsync(node);
            return first is not null;
        }, Timeout);
        var idle = new List<RawConnection>();
        while (await RawConnection.TryHandshakeAsync(node) is { } next) idle.Add(next);
        var goodbye = Task.WhenAny(idle.Select(connection => connection.NextAsync()));
        using var other = await RawConnection.TryHandshakeAsync(node, "127.0.0.2");
        other.ShouldNotBeNull();
        (await await goodbye.WaitAsync(Timeout)).ShouldBe(FrameType.Goodbye);
        (await other.AskAsync(FrameType.Status, _ => { })).ShouldNotBeEmpty();
        idle.ForEach(connection => connection.Dispose());
        directory.Delete(recursive: true);
    }

    private static async Task<bool> PutsAsync(KvdProcess node)
    {
        try
        {
            await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [node.Endpoint], CoordinatorOnly = true });
            return (await client.PutAsync("key"u8.ToArray(), "value"u8.ToArray(), WriteOptions.Strong)).Outcome == Outcome.Applied;
        }
        catch (KvException)
        {
            return false;
        }
    }
}
