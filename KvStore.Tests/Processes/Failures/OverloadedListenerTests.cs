using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>How the listeners of real nodes refuse an overload.</summary>
internal sealed class OverloadedListenerTests
{
    [Test]
    public async Task A_late_Pong_is_no_overload_while_the_node_waits_for_the_client()
    {
        using var client = await RawConnection.HandshakeAsync(SharedCluster.Open.Nodes[0]);
        var key = Encoding.UTF8.GetBytes(SharedCluster.Prefix);
        var (put, pong) = (new WriteOperation(WriteKind.Put, key), RawConnection.FrameOf(FrameType.Pong, 0, _ => { }));
        var pings = 0;
        await Eventually.HoldsAsync(async () => await SendAsync(put, count: 100) is null && pings == 1);
        await client.TrySendAsync(pong);

        var endMs = Environment.TickCount64 + 6_000;
        await Eventually.HoldsAsync(async () =>
        {
            (await SendAsync(put, count: 100)).ShouldBeNull();
            return Environment.TickCount64 > endMs;
        });

        pings.ShouldBe(2);

        async Task<ErrorReply?> SendAsync(WriteOperation operation, int count)
        {
            await client.TrySendAsync(Enumerable.Range(1, count).SelectMany(id =>
                RawConnection.FrameOf(FrameType.Write, (ulong)id, body => WriteRequest.Encode(body, WriteMode.Strong, [operation]))).ToArray());
            ErrorReply? error = null;
            while (count > 0)
            {
                var (type, body) = client.Receive();
                if (type == FrameType.Ping) pings++;
                if (type == FrameType.Error) error = ErrorReply.Decode(body);
                if (type is FrameType.Error or FrameType.WriteReply) count--;
            }

            return error;
        }
    }

    [Test]
    public async Task Each_listener_reports_the_refusal_of_a_primary_and_counts_it_once()
    {
        using var cluster = new KvdCluster(ClusterOptions.Etcd with
        {
            Variables = new Dictionary<string, string> { ["KVD_LIMITS__UNCOMMITTED_PER_PARTITION"] = "1MiB" },
        });
        var primary = await cluster.EtcdPrimaryAsync();
        using var etcd = cluster.Etcd(primary);
        using var api = new ApiClient($"http://127.0.0.1:{cluster.ApiPorts[primary]}");
        await etcd.PutAsync("up");
        foreach (var node in cluster.Nodes.Except([cluster.Nodes[primary]])) node.Signal(19);

        // Fast writes fill the queue of the partition.
        var value = new string('x', 200_000);
        await Eventually.HoldsAsync(async () =>
            (await api.SendAsync("PUT /v1/keys/%7Betcd%7Dfull?write=fast&timeout=1s", value)).Status == 429);
        var call = etcd.PutAsync("refused", value);
        var refusal = (await api.SendAsync("PUT /v1/keys/%7Betcd%7Drefused", value)).Expect(429);

        refusal.Text.ShouldContain("not_applied");
        refusal.Text.ShouldContain("limits.uncommitted_per_partition");
        (await EtcdClient.RefusalOf(call)).ShouldBe("ResourceExhausted: etcdserver: too many requests");
        string[] metrics = ["kvd_overload_rejections_total", "kvd_refusals_total{cause=\"uncommitted_per_partition\"}"];
        await Eventually.HoldsAsync(async () => await cluster.Nodes[primary].MetricsAsync(metrics) is [3, 3]);
    }
}
