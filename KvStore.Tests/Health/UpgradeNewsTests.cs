using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>What `kvctl cluster status` says during an upgrade.</summary>
internal sealed class UpgradeNewsTests
{
    private static readonly FeatureLevel s_level = new(1, "0.1");

    [Test]
    public void Nothing_is_said_while_all_run_the_same() => News(s_level, 1, 1, 1).ShouldBeEmpty();

    [Test]
    public void It_names_the_members_that_are_older()
    {
        News(s_level, 2, 1, 1).ShouldBe("n1 runs kvd 0.2.0, and n2 and n3 an older release. Upgrade these, too.");
        News(s_level, 2, 2, 1).ShouldBe("n1 and n2 run kvd 0.2.0, and n3 an older release. Upgrade that one, too.");
    }

    [Test]
    public void It_says_how_long_a_downgrade_is_possible()
    {
        News(s_level, 2, 2, 2).ShouldStartWith("kvd 0.2.0 has run everywhere for less than an hour. A downgrade to 0.1 is possible for another 7 days.");
        News(s_level with { Trial = 2, TrialHours = 50 }, 2, 2, 2)
            .ShouldStartWith("kvd 0.2.0 has run everywhere for 2 days. A downgrade to 0.1 is possible for another 4 days.");
        News(s_level with { Trial = 2, TrialHours = 167 }, 2, 2, 2)
            .ShouldContain("for another 1 hour. To rule that out now, and enable the new features: 'sudo kvctl cluster finalize-upgrade'.");
        News(s_level, 2, 2, null)
            .ShouldBe("All reachable nodes run kvd 0.2.0. A downgrade to 0.1 stays possible until n3 has run the new release, too, for 7 days.");
        News(s_level with { Trial = 2, TrialHours = 144 }, 2, 2, null).ShouldEndWith("stays possible until n3 has run the new release, too, for 24 hours.");
    }

    [Test]
    public void It_says_who_waits_for_a_restart()
    {
        var topology = Samples.Topology();
        MemberAnswer Waiting(ushort node) =>
            Samples.Answering(topology, node) is var answer ? answer with { Status = answer.Status! with { AwaitsRestart = true } } : null!;
        UpgradeNews.Of(new ClusterHealth(topology, [Samples.Answering(topology, 1), Waiting(2), Waiting(3)]))
            .ShouldBe("The binary of n2 and n3 was replaced. These nodes restart one after the other, as soon as all others are healthy.");
        UpgradeNews.Of(new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Waiting(3)]))
            .ShouldBe("The binary of n3 was replaced. This node restarts as soon as all others are healthy.");
    }

    private static string News(FeatureLevel level, params byte?[] members)
    {
        var topology = Samples.Topology() with { Level = level };
        return UpgradeNews.Of(new ClusterHealth(topology, [.. members.Select((member, i) => Answer(topology, (ushort)(i + 1), member))]));
    }

    private static MemberAnswer Answer(TopologyReply topology, ushort node, byte? level)
    {
        if (level is null) return Samples.Silent(topology, node);
        var answer = Samples.Answering(topology, node);
        return answer with { Status = answer.Status! with { FeatureLevel = level.Value, BuildVersion = $"0.{level}.0" } };
    }
}
