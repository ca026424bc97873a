using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The coordinator serves typed requests from any listener. These tests use no protocol at all.</summary>
[NonParallelizable]
internal sealed class TypedRequestTests
{
    private static readonly byte[] s_key = "user/42"u8.ToArray();

    [Test]
    public void A_value_that_was_put_is_read_without_a_frame_from_every_node([Range(1, 3)] int node)
    {
        using var cluster = new SimCluster(seed: 7).Led();
        var results = new Results();
        var buffer = new ByteBuffer();
        var put = WriteKeys.Of(buffer, WriteMode.Strong, [new WriteOperation(WriteKind.Put, s_key, "v"u8.ToArray())]);
        cluster[node].Coordinator.Submit(put, Context(cluster, results, 1));
        cluster.World.RunUntil(() => results.Told.Count == 1, 5_000_000_000).ShouldBeTrue();
        cluster[node].Coordinator.Submit(GetKeys.Of(buffer, ReadConsistency.Quorum, [new GetKey(s_key)]), Context(cluster, results, 2));
        cluster.World.RunUntil(() => results.Told.Count == 2, 5_000_000_000).ShouldBeTrue();
        results.Told.ShouldBe(["1 Applied", "2 v"]);
    }

    [Test]
    public void A_request_that_is_refused_says_why()
    {
        using var cluster = new SimCluster(seed: 7);
        var results = new Results();
        cluster[1].Coordinator.Submit(GetKeys.Of(new ByteBuffer(), ReadConsistency.Local, [new GetKey(default)]), Context(cluster, results, 1));
        results.Told.ShouldBe(["1 InvalidRequest"]);
    }

    [Test]
    public void A_get_that_memory_answers_allocates_nothing()
    {
        const int Gets = 20_000;
        using var cluster = new SimCluster(seed: 7).Led();
        cluster.Await(cluster.Put(1, "user/42", "v")).Type.ShouldBe(FrameType.WriteReply);
        var counter = new Counter();
        var coordinator = cluster[cluster.LeaderOf("user/42")].Coordinator;
        var get = GetKeys.Of(new ByteBuffer(), ReadConsistency.Local, [new GetKey(s_key)]);
        var context = Context(cluster, counter, 1);
        coordinator.Submit(get, context);
        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var i = 0; i < Gets; i++) coordinator.Submit(get, context);

        // Tests on other threads may have taken the buffer, and then there is a new one.
        ((double)(GC.GetAllocatedBytesForCurrentThread() - before) / Gets).ShouldBeLessThan(1);
        counter.Found.ShouldBe(Gets + 1);
    }

    private static RequestContext Context(SimCluster cluster, IReplySink sink, ulong id) =>
        new() { Sink = sink, Id = id, DeadlineNs = cluster.World.NowNs + 5_000_000_000 };

    private sealed class Counter : IReplySink
    {
        public int Found { get; private set; }

        public void Reply(ulong requestId, in Answer answer) => Found += answer.Type == FrameType.GetReply ? 1 : 0;
    }

    /// <summary>What a door for another protocol would write to its client.</summary>
    private sealed class Results : IReplySink
    {
        public List<string> Told { get; } = [];

        public void Reply(ulong requestId, in Answer answer) => Told.Add($"{requestId} " + (
            answer.TryRead(FrameType.WriteReply, WriteReply.DecodeSingle, out var written) ? $"{written.Outcome}"
            : answer.TryRead(FrameType.GetReply, GetReply.DecodeSingle, out var read) ? Encoding.UTF8.GetString(read.Value.Span)
            : $"{answer.Error.Code}"));
    }
}
