using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Raft responses that wait for the WAL.</summary>
[NonParallelizable]
internal sealed class PeerOutboxTests
{
    private static readonly NodeId s_peer = new(2);

    /// <summary>The leaders retransmit every few seconds, for hours.</summary>
    [Test]
    public void While_the_disk_hangs_only_the_newest_answers_are_kept()
    {
        var transport = new Sent();
        var counters = new NodeCounters();
        var outbox = new PeerOutbox(transport, counters);
        for (byte answer = 1; answer <= 200; answer++) Answer(outbox, answer, nowMs: answer * 4_000);
        transport.Bodies.ShouldBeEmpty();
        outbox.Flush(submitted: new Lsn(1), durable: new Lsn(1), nowMs: 200 * 4_000);
        transport.Bodies.ShouldBe([[.. Enumerable.Range(185, 16).Select(answer => (byte)answer)]], "those of the last minute");
        counters.RaftMessagesDropped.ShouldBe(184);
        outbox.AwaitsLog.ShouldBeFalse();
    }

    [Test]
    public void The_memory_that_a_slow_disk_needed_is_free_again_afterwards()
    {
        var outbox = new PeerOutbox(new Sent(), new NodeCounters());
        var buffers = Enumerable.Range(0, 1_000).Select(_ => new WeakReference(Answer(outbox, 1, nowMs: 1))).ToList();
        outbox.Flush(submitted: new Lsn(1), durable: new Lsn(1), nowMs: 1);
        GC.Collect();
        buffers.Count(buffer => buffer.IsAlive).ShouldBeInRange(1, 100);
        GC.KeepAlive(outbox);
    }

    private static ByteBuffer Answer(PeerOutbox outbox, byte answer, long nowMs)
    {
        var buffer = outbox.BufferFor(s_peer, RaftMessageType.AppendReply, afterDurable: true);
        buffer.Append([answer]);
        outbox.Flush(submitted: new Lsn(1), durable: Lsn.Zero, nowMs);
        return buffer;
    }

    private sealed class Sent : IPeerTransport
    {
        public List<byte[]> Bodies { get; } = [];

        public bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
        {
            Bodies.Add(body.ToArray());
            return true;
        }
    }
}
