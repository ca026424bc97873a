using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Raft;

public sealed class PreVoteLivenessTests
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
}
