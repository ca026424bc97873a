using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.FastWrites;

/// <summary>Which write keeps a key when a detached write is merged: the version decides first, then the timestamp.</summary>
internal sealed class ConflictRuleTests
{
    private static readonly LogIndex GcHorizon = new(5);

    /// <summary>Node 3 wrote at time 100, and knew the log up to entry 20.</summary>
    private static ConflictReason Judge(RecordInfo? record) => ConflictRule.Judge(record, new HybridTimestamp(100, new NodeId(3)), new LogIndex(20), GcHorizon);

    [TestCase(20ul, 1, false, ConflictReason.None, Description = "known")]
    [TestCase(21ul, 1, false, ConflictReason.Superseded, Description = "a primary's write that it had not seen")]
    [TestCase(21ul, 1, true, ConflictReason.Superseded, Description = "a fast one of another node")]
    [TestCase(21ul, 3, true, ConflictReason.None, Description = "its own fast write, which it had shown")]
    [TestCase(21ul, 3, false, ConflictReason.Superseded, Description = "its own strong write, which it had not shown")]
    public void A_write_through_a_leader_wins_unless_the_detached_write_had_seen_it(ulong index, int node, bool isFast, ConflictReason expected) =>
        Judge(Record(index, node, time: 50) with { IsFast = isFast }).ShouldBe(expected);

    /// <summary>Timestamps matter only if the detached write had seen the record.</summary>
    [Test]
    public void An_unseen_write_through_a_leader_wins_whatever_the_timestamps() => Judge(Record(21, 1, time: 1)).ShouldBe(ConflictReason.Superseded);

    [TestCase(99ul, 1, ConflictReason.None)]
    [TestCase(101ul, 1, ConflictReason.LaterWrite)]
    [TestCase(100ul, 1, ConflictReason.None, Description = "the higher node")]
    [TestCase(100ul, 4, ConflictReason.LaterWrite, Description = "the lower node")]
    public void Among_detached_writes_the_latest_wins(ulong time, int node, ConflictReason expected) =>
        Judge(Record(30, node, time).MergedOver(new LogIndex(20))).ShouldBe(expected);

    [Test]
    public void A_merged_record_counts_as_the_leader_write_that_it_replaced() =>
        Judge(Record(30, 1, time: 50).MergedOver(new LogIndex(21))).ShouldBe(ConflictReason.Superseded);

    [TestCase(5ul, ConflictReason.None)]
    [TestCase(4ul, ConflictReason.BelowFloor)]
    public void Without_a_record_the_GC_horizon_decides(ulong seen, ConflictReason expected) =>
        ConflictRule.Judge(null, new HybridTimestamp(100, new NodeId(3)), new LogIndex(seen), GcHorizon).ShouldBe(expected);

    private static RecordInfo Record(ulong index, int node, ulong time) =>
        new(new Revision(new Core.Primitives.Version(new Term(2), new LogIndex(index)), new HybridTimestamp(time, new NodeId((ushort)node))), 0, false);
}
