using System.Net.Sockets;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>A node whose WAL takes a while to replay.</summary>
[TestFixture]
[NonParallelizable]
internal sealed class StartingNodeTests
{
    private const int Writes = 64;

    // Nothing is flushed, so all data is replayed from the WAL.
    private static readonly Dictionary<string, string> LargeMemory = new() { ["KVD_STORAGE__MEMTABLE"] = "512MiB" };

    [Test]
    public async Task Says_that_it_is_starting_and_clients_use_the_other_nodes()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Variables = LargeMemory });
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] });
        for (var i = 0; i < Writes; i++) await client.PutAsync(Encoding.UTF8.GetBytes($"key{i}"), new byte[1 << 20]);

        var node = cluster.Nodes[2];
        node.Kill();
        node.Launch();
        Eventually.Holds(() => Listens(node));
        using var connection = await RawConnection.HandshakeAsync(node);
        var refusal = ErrorReply.Decode(
            await connection.AskAsync(FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, "key"u8, "value"u8)));
        (refusal.Code, refusal.Outcome, refusal.Retryable).ShouldBe((KvError.Starting, Outcome.NotApplied, true));
        for (var i = 0; i < Writes; i++) (await client.PutAsync(Encoding.UTF8.GetBytes($"key{i}"), default)).Outcome.ShouldBe(Outcome.Applied);
        cluster.WaitUntilWritable();
    }

    private static bool Listens(KvdProcess node)
    {
        try
        {
            using var socket = new TcpClient("127.0.0.1", node.Port);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
