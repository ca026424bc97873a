using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>The checkers report nothing for one cluster, and violations for two clusters that pretend to be one.</summary>
[TestFixture]
internal sealed class RaftCheckerTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_working_cluster_has_no_violations()
    {
        using var cluster = Started(1);
        var checker = new RaftChecker();
        for (var i = 0; i < 20; i++)
        {
            cluster.Await(
                cluster.Put(1 + (i % 3), $"k{i}", $"{i}", i % 2 == 0 ? KvStore.Protocol.Messages.WriteMode.Fast : KvStore.Protocol.Messages.WriteMode.Strong));
            checker.Look(cluster.Running).ShouldBeEmpty();
        }
    }

    [Test]
    public void Another_state_at_an_index_and_another_leader_of_a_term_are_seen()
    {
        using var one = Started(1);
        using var other = Started(2);
        one.Await(one.Put(1, "k", "a"));
        other.Await(other.Put(1, "k", "b"));
        one.World.RunFor(Second);
        other.World.RunFor(Second);
        var checker = new RaftChecker();
        checker.Look(one.Running).ShouldBeEmpty();
        checker.Look(other.Running).ShouldContain(problem => problem.Contains("was applied before"));
    }

    [Test]
    public void A_committed_entry_stays_committed_when_its_node_is_gone()
    {
        using var cluster = Started(1);
        cluster.Await(cluster.Put(1, "k", "a"));
        var partition = cluster.PartitionOf("k");
        var commit = cluster.Running.Max(node => node.Replicas.First(r => r.Id == partition).Raft.Commit.Value);
        var checker = new RaftChecker();
        checker.HasCommitted(cluster.Running, partition, new LogIndex(commit)).ShouldBeTrue();
        checker.HasCommitted([], partition, new LogIndex(commit)).ShouldBeFalse("it has not looked");
        checker.Look(cluster.Running).ShouldBeEmpty();
        checker.HasCommitted([], partition, new LogIndex(commit)).ShouldBeTrue();
        checker.HasCommitted(cluster.Running, partition, new LogIndex(commit + 1)).ShouldBeFalse();
    }

    [Test]
    public void A_term_or_index_that_goes_back_is_seen()
    {
        using var late = Started(1);
        for (var i = 0; i < 5; i++) late.Await(late.Put(1, "k", $"{i}"));
        using var early = Started(1);
        var checker = new RaftChecker();
        checker.Look(late.Running).ShouldBeEmpty();
        checker.Look(early.Running).ShouldContain(problem => problem.Contains("went back"));
    }

    [Test]
    public void A_node_that_restarts_without_its_acknowledged_state_is_seen()
    {
        using var cluster = Started(1);
        var replica = cluster[1].Replicas.First();
        var term = replica.Raft.Term;
        ShouldMiss(cluster, replica, new RaftMessage { Type = RaftMessageType.ReadConfirmReply, Term = term.Next }, "it told term");
        ShouldMiss(cluster, replica, new RaftMessage { Type = RaftMessageType.AppendReply, Term = term, Index = replica.Raft.Log.LastIndex.Next },
            "it acknowledged entries");
        ShouldMiss(cluster, replica, new RaftMessage { Type = RaftMessageType.VoteReply, Term = term, To = new ReplicaId(77) }, "it voted for");
    }

    private static void ShouldMiss(SimCluster cluster, Replica replica, RaftMessage told, string problem)
    {
        var checker = new DurableStateChecker(new AcknowledgedEntries());
        var frame = new ByteBuffer();
        RaftBatch.End(frame, RaftBatch.Begin(frame, replica.Id, told with { From = replica.Raft.Self }));
        checker.OnSent(1, new NodeId(1), PeerFrame.Raft, frame.Written);
        checker.Look(cluster.Running).ShouldHaveSingleItem().ShouldContain(problem);
    }

    private static SimCluster Started(ulong seed) => new SimCluster(seed).Led();
}
