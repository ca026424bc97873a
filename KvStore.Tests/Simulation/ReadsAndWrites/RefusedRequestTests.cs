using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>
/// Requests that a node cannot do: those with bytes behind their last field, which a newer client means something by, and those at which it
/// fails. Each is answered with an error, and affects no other request.
/// </summary>
[TestFixture]
internal sealed class RefusedRequestTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_request_with_bytes_behind_its_last_field_is_refused_by_any_node([Values(1, 2, 3)] int node)
    {
        using var cluster = Started();
        byte[][] requests = [Put("key"), Get("key"), Explain("key"), []];
        FrameType[] types = [FrameType.Write, FrameType.Get, FrameType.Explain, FrameType.Topology];
        for (var i = 0; i < types.Length; i++)
        {
            var reply = cluster.Await(cluster.Send(node, types[i], [.. requests[i], 0]));
            (reply.Error?.Code, reply.Error?.Outcome)
                .ShouldBe((KvError.InvalidRequest, types[i] == FrameType.Write ? Outcome.NotApplied : Outcome.None), $"{types[i]}");
        }

        cluster.Await(cluster.Get(node, "key")).Value.ShouldBeNull();
    }

    [Test]
    public void A_request_that_this_node_fails_at_has_one_answer_and_ends_alone()
    {
        using var cluster = Started();
        var other = Enumerable.Range(1, 3).First(n => n != cluster.LeaderOf("key"));
        cluster.Network.Sent = (_, type, _) =>
        {
            if (type == PeerFrame.Forward) throw new InvalidOperationException("a defect");
        };
        var write = cluster.Await(cluster.Put(other, "key", "value"));
        (write.Error?.Code, write.Error?.Outcome).ShouldBe((KvError.Internal, Outcome.Unknown));
        cluster.Await(cluster.Get(other, "key")).Error?.Code.ShouldBe(KvError.Internal);
        cluster.World.RunFor(6 * Second);
        cluster.Network.Sent = null;
        cluster.Await(cluster.Put(other, "key", "value")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal"));
    }

    /// <summary>Answers are made on the threads of shards, heartbeats and timers. What goes wrong there must not end them.</summary>
    [Test]
    public void An_answer_that_cannot_be_given_ends_one_request([Values(1, 2, 3)] int node)
    {
        using var cluster = Started();
        using var batch = new FrameBuffer();
        WriteRequest.Encode(batch, WriteMode.Strong,
            [.. Enumerable.Range(0, 10).Select(i => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"k{i}")))], perPartition: true);
        (FrameType Type, byte[] Body)[] requests = [(FrameType.Write, Put("key")), (FrameType.Get, Get("key")), (FrameType.Write, batch.Written.ToArray())];
        Send();
        cluster.World.RunFor(Second);
        foreach (var other in Enumerable.Range(1, 3).Where(other => other != node)) cluster.SchedulerOf(other).Pause();
        Send();
        cluster.World.RunFor(8 * Second);
        foreach (var other in Enumerable.Range(1, 3).Where(other => other != node)) cluster.SchedulerOf(other).Continue();
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue();
        cluster.Await(cluster.Put(node, "key", "value")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Timeline.Count(line => line.Contains("a defect")).ShouldBeGreaterThan(5);

        void Send()
        {
            foreach (var (type, body) in requests)
                new RequestFrame
                {
                    Type = type,
                    Body = body,
                    Context = new RequestContext { Sink = new FailingSink(), Id = 1, DeadlineNs = cluster.ClockOf(node).BootTimeNs + (5 * Second) }
                }.SubmitTo(
                    cluster[node].Coordinator);
        }
    }

    /// <summary>Fails at the first answer.</summary>
    private sealed class FailingSink : IReplySink
    {
        private bool _hasFailed;

        public void Reply(ulong requestId, in Answer answer)
        {
            if (_hasFailed) return;
            _hasFailed = true;
            throw new InvalidOperationException("a defect");
        }
    }

    private static SimCluster Started() => new SimCluster(1).Led();

    private static byte[] Put(string key)
    {
        using var body = new FrameBuffer();
        WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, Encoding.UTF8.GetBytes(key), "value"u8);
        return body.Written.ToArray();
    }

    private static byte[] Get(string key)
    {
        using var body = new FrameBuffer();
        GetRequest.Encode(body, ReadConsistency.Quorum, Encoding.UTF8.GetBytes(key));
        return body.Written.ToArray();
    }

    private static byte[] Explain(string key)
    {
        using var body = new FrameBuffer();
        new ExplainRequest(Encoding.UTF8.GetBytes(key)).Encode(body);
        return body.Written.ToArray();
    }
}
