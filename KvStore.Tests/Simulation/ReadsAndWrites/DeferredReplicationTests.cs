using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Under load, fast writes go to the followers once in each <see cref="ReplicationInterval"/>. Each test stays within one interval.</summary>
[TestFixture]
internal sealed class DeferredReplicationTests
{
    private const long Millisecond = 1_000_000;
    private const long IntervalNs = ReplicationInterval.IntervalMs * Millisecond;
    private const string Key = "key";

    private SimCluster _cluster = null!;
    private int _primary;
    private long _intervalEndNs;

    private Replica Replica => _cluster[_primary].Replicas.Single(replica => replica.Id == _cluster.PartitionOf(Key));

    [SetUp]
    public void Begin_an_interval()
    {
        _cluster = new SimCluster(1).Led(12_000 * Millisecond);
        _primary = _cluster.LeaderOf(Key);
        var leftNs = IntervalNs - (_cluster.ClockOf(_primary).BootTimeNs % IntervalNs);
        _cluster.World.RunFor(leftNs);
        _intervalEndNs = _cluster.World.NowNs + IntervalNs;
    }

    [TearDown]
    public void End() => _cluster.Dispose();

    [Test]
    public void A_write_after_a_pause_leaves_at_once() => CommitsWithinTheInterval(PutFast()).ShouldBeTrue();

    [Test]
    public void Later_writes_leave_when_the_interval_ends()
    {
        var index = PutDeferred();
        CommitsWithinTheInterval(index).ShouldBeFalse();
        _cluster.World.RunFor(IntervalNs / 2);
        Replica.Raft.Commit.ShouldBe(index);
    }

    [Test]
    public void A_strong_write_takes_them_along() => LeavesEarlyFor(() => _cluster.Put(_primary, Key, "strong"));

    [Test]
    public void They_leave_for_a_quorum_read() => LeavesEarlyFor(() => _cluster.Get(_primary, Key));

    [Test]
    public void They_leave_for_an_entry_of_the_node() => LeavesEarlyFor(() => Post(ShardEvent.HashNeeded));

    [Test]
    public void They_leave_for_a_leadership_transfer() => LeavesEarlyFor(() => Post(id => ShardEvent.Transfer(id, new NodeId((ushort)((_primary % 3) + 1)))));

    [Test]
    public void They_leave_when_the_node_drains() => LeavesEarlyFor(() => _cluster[_primary].HandOver());

    [Test]
    public void They_leave_when_a_full_message_is_uncommitted() =>
        LeavesEarlyFor(() => _cluster.Put(_primary, Key, new string('x', _cluster.Options.MaxAppendBytes), WriteMode.Fast));

    [Test]
    public void The_writes_of_all_partitions_share_the_frames_of_an_interval()
    {
        var keys = Enumerable.Range(0, 200).Select(i => $"k{i}").Where(key => _cluster.LeaderOf(key) == _primary).ToList();
        var frames = 0;
        _cluster.Network.Sent = (from, type, _) => frames += from.Value == _primary && type == PeerFrame.Raft ? 1 : 0;
        foreach (var key in keys) _cluster.Await(_cluster.Put(_primary, key, "v", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        var intervals = 1 + (int)((_cluster.World.NowNs - _intervalEndNs + IntervalNs) / IntervalNs);
        frames.ShouldBeInRange(2, 2 * intervals);
        intervals.ShouldBeLessThan(keys.Count / 4);
    }

    private void LeavesEarlyFor(Action cause)
    {
        var index = PutDeferred();
        cause();
        CommitsWithinTheInterval(index).ShouldBeTrue();
    }

    private void Post(Func<PartitionId, ShardEvent> eventOf) => Replica.Shard.Post(eventOf(Replica.Id));

    private LogIndex PutDeferred()
    {
        PutFast();
        return PutFast();
    }

    private LogIndex PutFast() => new(_cluster.Await(_cluster.Put(_primary, Key, "fast", WriteMode.Fast)).Written.Revision.Index);

    private bool CommitsWithinTheInterval(LogIndex index)
    {
        var leftNs = _intervalEndNs - Millisecond - _cluster.World.NowNs;
        leftNs.ShouldBeGreaterThan(IntervalNs / 2);
        _cluster.World.RunFor(leftNs);
        return Replica.Raft.Commit >= index;
    }
}
