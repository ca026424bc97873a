using KvStore.Core.Ring;
using KvStore.Daemon.Peers;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Peers;

internal sealed class ProbeScheduleTests
{
    private static readonly ClusterMember[] s_one = [SimCluster.Member(1)];

    [Test]
    public void The_pauses_of_a_member_double_up_to_eight_rounds() =>
        RoundsWithProbes(new ProbeSchedule(4), s_one, 32).ShouldBe([0, 1, 3, 7, 15, 23, 31]);

    [Test]
    public void A_member_that_was_reached_or_has_moved_loses_its_backoff()
    {
        var schedule = new ProbeSchedule(4);
        RoundsWithProbes(schedule, s_one, 16);
        schedule.NextRound([]).ShouldBeEmpty();
        RoundsWithProbes(schedule, s_one, 8).ShouldBe([0, 1, 3, 7]);
        RoundsWithProbes(schedule, [s_one[0] with { Address = "moved:1" }], 4).ShouldBe([0, 1, 3]);
    }

    [Test]
    public void No_round_exceeds_the_limit_and_no_member_starves([Values(1, 3, 32)] int limit)
    {
        var members = Enumerable.Range(1, 96).Select(SimCluster.Member).ToArray();
        var schedule = new ProbeSchedule(limit);
        var rounds = Enumerable.Range(0, 1_000).Select(_ => schedule.NextRound(members)).ToList();
        rounds.ShouldAllBe(round => round.Count <= limit);
        rounds.Take(96 / limit).SelectMany(round => round).ShouldBe(members);
        foreach (var window in rounds.Chunk((96 / limit) + 8).SkipLast(1))
            window.SelectMany(round => round).Distinct().Count().ShouldBe(96);
    }

    [Test]
    public void Answers_slow_the_whole_check_until_all_members_were_reached()
    {
        var members = Enumerable.Range(1, 30).Select(SimCluster.Member).ToArray();
        var schedule = new ProbeSchedule(1);
        Enumerable.Range(0, 24).Where(_ => IsAnswered()).ToList().ShouldBe([0, 1, 3, 7, 15, 23]);
        schedule.NextRound([]);
        IsAnswered().ShouldBeTrue();

        bool IsAnswered()
        {
            if (schedule.NextRound(members).Count == 0) return false;
            schedule.OnAnswered();
            return true;
        }
    }

    private static List<int> RoundsWithProbes(ProbeSchedule schedule, ClusterMember[] unreached, int rounds) =>
        [.. Enumerable.Range(0, rounds).Where(_ => schedule.NextRound(unreached).Count > 0)];
}
