using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Raft;

internal sealed class PreVoteLivenessTests
{
    /// <summary>
    /// Replica 3 is down. Replica 1 has the longer log, has won its pre-vote, and waits 30 ms for replica 3. On a busy node, the next pre-vote of replica 2
    /// is read before the tick that ends this wait.
    /// </summary>
    [Test]
    public void A_rival_that_keeps_asking_does_not_postpone_a_won_pre_vote()
    {
        var group = new RaftScript();
        group.RunAll(
            "options patience=30\nadd-nodes 3\ncampaign 1\nstabilize\npropose 1 10\ndeliver drop=2\ndurable 1\nstep-down 1\ncampaign 1\nstabilize 1 2");
        var (longer, rival) = (group[1].Node, group[2].Node);
        longer.Role.ShouldBe(RaftRole.PreCandidate);
        var preVote = new RaftMessage
        {
            Type = RaftMessageType.PreVote,
            From = rival.Self,
            To = longer.Self,
            Term = rival.Term.Next,
            Index = rival.Log.LastIndex,
            LogTerm = rival.Log.LastTerm,
        };

        longer.Step(preVote, default, group.NowMs + 29);
        longer.Role.ShouldBe(RaftRole.PreCandidate);
        longer.Step(preVote, default, group.NowMs + 30);
        longer.Role.ShouldBe(RaftRole.Candidate);
        group.RunAll("time 30\nstabilize 1 2");
        longer.Role.ShouldBe(RaftRole.Leader);
    }

    /// <summary>Replica 1 is a candidate, and its requests wait for its disk. Replica 3 grants the pre-vote of replica 2, which is a majority.</summary>
    [TestCase(false, TestName = "A_pre_vote_does_not_split_the_vote_of_a_candidate_with_a_slow_disk")]
    [TestCase(true, TestName = "A_pre_vote_does_not_depose_a_candidate_with_a_slow_disk")]
    public void A_candidate_with_a_slow_disk_is_awaited(bool isTermKnown)
    {
        var group = WithSyncingCandidate();
        if (isTermKnown) group[2].Node.Observe(group[1].Node.Term, default, group.NowMs);

        group.RunAll("campaign 2\ndeliver\ndeliver\ntime 30");
        group[2].Node.Role.ShouldBe(RaftRole.Follower);

        group.Run("stabilize");
        (group[1].Node.Role, group[1].Node.Term.Value).ShouldBe((RaftRole.Leader, 1ul));
    }

    [Test]
    public void A_candidate_with_a_hung_disk_is_awaited_only_once()
    {
        var group = WithSyncingCandidate();
        group.RunAll("campaign 2\ndeliver\ndeliver\ntime 300\ndeliver\ndeliver\nstabilize 2 3");
        group[2].Node.Role.ShouldBe(RaftRole.Leader);
    }

    private static RaftScript WithSyncingCandidate()
    {
        var group = new RaftScript();
        group.RunAll("options patience=30\nadd-nodes 3\ncampaign 1 transfer");
        group[1].Node.Role.ShouldBe(RaftRole.Candidate);
        return group;
    }
}
