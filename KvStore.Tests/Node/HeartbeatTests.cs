using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The bytes of a heartbeat, and which heartbeats wake the heartbeat thread.</summary>
internal sealed class HeartbeatTests
{
    /// <summary>Their count, and the only one.</summary>
    private const int HoldsSize = 4 + 10;

    private static readonly Dictionary<string, Action<Heartbeat>> s_news = new()
    {
        ["a restart"] = heartbeat => heartbeat.SenderBoot++,
        ["a claim"] = heartbeat => heartbeat.Changes.Add(default),
        ["an exception"] = heartbeat => heartbeat.Exceptions.Add(default),
        ["a halted replica"] = heartbeat => heartbeat.Halted.Add(default),
        ["holds"] = heartbeat => heartbeat.Holds = [],
        ["a confirmation"] = heartbeat => heartbeat.ConfirmedSequence++,
        ["a sync"] = heartbeat => heartbeat.Durable = new Lsn(1),
        ["a condition"] = heartbeat => heartbeat.Fitness = new LeaderFitness(NodeCondition.DiskFull, 0, 0),
    };

    private static IEnumerable<string> News => s_news.Keys;

    [TestCaseSource(nameof(News))]
    public void Only_news_wakes_the_heartbeat_thread(string news)
    {
        var peer = new PeerState(new NodeId(2), partitionCount: 16) { Alive = true };
        peer.PutNewest(Idle(sentNs: 1), nowNs: 10).ShouldBeTrue();
        peer.TakeNewest().ShouldNotBeNull().DeferredSinceNs.ShouldBeNull();
        peer.PutNewest(Idle(sentNs: 2), nowNs: 20).ShouldBeFalse();
        peer.HasDeferred.ShouldBeTrue();

        var changed = Idle(sentNs: 3);
        s_news[news](changed);
        peer.PutNewest(changed, nowNs: 30).ShouldBeTrue();
        peer.TakeNewest().ShouldBeSameAs(changed);
    }

    [Test]
    public void A_peer_that_returns_wakes_the_heartbeat_thread_without_news()
    {
        var peer = new PeerState(new NodeId(2), partitionCount: 16) { Alive = true };
        peer.PutNewest(Idle(sentNs: 1), nowNs: 10);
        peer.TakeNewest();
        peer.Alive = false;
        peer.PutNewest(Idle(sentNs: 2), nowNs: 20).ShouldBeTrue();
    }

    [Test]
    public void What_is_encoded_is_decoded()
    {
        var decoded = Heartbeat.TryDecode(Bytes())!;
        decoded.SenderBoot.ShouldBe(1ul);
        decoded.EchoHeldNs.ShouldBe(12_000);
        decoded.Fitness.ShouldBe(new LeaderFitness(NodeCondition.SlowDisk | NodeCondition.Leaving, RoundTripNs: 350_000_000, SyncNs: 4_000_000_000));
        decoded.Changes.ShouldBe([new LeaderClaim(new PartitionId(3), new Term(4), new LogIndex(5), new LogIndex(6))]);
        decoded.Exceptions.ShouldBe([new ClaimException(new PartitionId(7), new Term(8))]);
        decoded.Holds.ShouldBe([new ReplicaGcHold(new PartitionId(13), new LogIndex(14))]);
        decoded.Halted.ShouldBe([new HaltedReplica(new PartitionId(9), new LogIndex(10)), new HaltedReplica(new PartitionId(11), new LogIndex(12))]);
    }

    [Test]
    public void What_is_cut_short_is_no_heartbeat()
    {
        var bytes = Bytes();
        for (var length = 0; length < bytes.Length; length++)
            if (length != bytes.Length - HoldsSize) Heartbeat.TryDecode(bytes.AsSpan(0, length)).ShouldBeNull($"{length} bytes");
    }

    [Test]
    public void Most_heartbeats_carry_no_GC_holds()
    {
        var most = Heartbeat.TryDecode(Bytes().AsSpan()[..^HoldsSize]).ShouldNotBeNull();
        most.Halted.Count.ShouldBe(2);
        most.Holds.ShouldBeNull("which is not the same as nothing");
        var buffer = new ByteBuffer();
        most.Encode(buffer);
        buffer.Written.ToArray().ShouldBe(Bytes()[..^HoldsSize]);
    }

    /// <summary>A count that the bytes cannot hold is refused before anything is taken for it.</summary>
    [Test]
    public void A_count_beyond_the_end_is_no_heartbeat()
    {
        var bytes = Bytes();
        bytes.AsSpan(bytes.Length - HoldsSize, 4).Fill(0xff);
        Heartbeat.TryDecode(bytes).ShouldBeNull();
    }

    private static Heartbeat Idle(long sentNs) => new() { SenderBoot = 1, SentNs = sentNs, EchoNs = sentNs, Sequence = 5, BaseSequence = 5 };

    private static byte[] Bytes()
    {
        var fitness = new LeaderFitness(NodeCondition.SlowDisk | NodeCondition.Leaving, 350_000_000, 4_000_000_000);
        var heartbeat = new Heartbeat { SenderBoot = 1, EchoHeldNs = 12_345, Fitness = fitness };
        heartbeat.Changes.Add(new LeaderClaim(new PartitionId(3), new Term(4), new LogIndex(5), new LogIndex(6)));
        heartbeat.Exceptions.Add(new ClaimException(new PartitionId(7), new Term(8)));
        heartbeat.Halted.Add(new HaltedReplica(new PartitionId(9), new LogIndex(10)));
        heartbeat.Halted.Add(new HaltedReplica(new PartitionId(11), new LogIndex(12)));
        heartbeat.Holds = [new ReplicaGcHold(new PartitionId(13), new LogIndex(14))];
        var buffer = new ByteBuffer();
        heartbeat.Encode(buffer);
        return buffer.Written.ToArray();
    }
}
