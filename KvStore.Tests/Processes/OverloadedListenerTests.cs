using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>How the listeners of real nodes refuse an overload.</summary>
internal sealed class OverloadedListenerTests
{
    [Test]
    public async Task Writes_before_a_late_Pong_are_refused_and_lock_releases_pass()
    {
        using var client = await RawConnection.HandshakeAsync(SharedCluster.Open.Nodes[0]);
        var key = Encoding.UTF8.GetBytes(SharedCluster.Prefix);
        var (put, pong) = (new WriteOperation(WriteKind.Put, key), RawConnection.FrameOf(FrameType.Pong, 0, _ => { }));
        var pings = 0;
        await Eventually.HoldsAsync(async () => await SendAsync(put, count: 100) is null && pings == 1);
        await client.TrySendAsync(pong);

        await Eventually.HoldsAsync(async () => await SendAsync(put, count: 100) is { Code: KvError.Overloaded, Outcome: Outcome.NotApplied });

        pings.ShouldBe(2);
        ((await SendAsync(WriteOperation.Revoke(key, 7)))?.Code).ShouldNotBe(KvError.Overloaded);
        await client.TrySendAsync(pong);
        (await SendAsync(put)).ShouldBeNull();

        async Task<ErrorReply?> SendAsync(WriteOperation operation, int count = 1)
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
    public async Task HTTP_refuses_at_once_and_the_etcd_listener_after_a_burst()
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
        await Eventually.HoldsAsync(async () => (await api.SendAsync("PUT /v1/keys/%7Betcd%7Dfull?write=fast", value)).Status == 429);
        (await api.SendAsync("PUT /v1/keys/%7Betcd%7Drefused", value)).Expect(429).Text.ShouldContain("not_applied");

        var calls = new List<Task>();
        await Eventually.HoldsAsync(() =>
        {
            calls.Add(etcd.PutAsync("refused", value));
            return calls.Exists(call => call.IsCompleted);
        });

        // The waiting calls end with the burst. The listener would log it if their time had run out instead.
        foreach (var call in calls) (await EtcdClient.RefusalOf(call)).ShouldBe("ResourceExhausted: etcdserver: too many requests");
        cluster.Nodes[primary].Log.ShouldNotContain("the etcd listener has answered");
    }
}
