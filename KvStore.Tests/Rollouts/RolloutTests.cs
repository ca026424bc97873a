using KvStore.Core.Rollouts;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Rollouts;

/// <summary>The rules that <see cref="RolloutModelTests"/> does not check.</summary>
internal sealed class RolloutTests
{
    private static readonly RolloutGoal s_goal = new("a/"u8.ToArray());

    [Test]
    public void Without_a_wait_the_last_report_confirms_unless_its_digest_differs()
    {
        var report = Reports.Of(1, "a/");
        new RolloutJudge(s_goal).Judge(Reports.Reply(report).Shifted(-4_000)).IsConfirmed.ShouldBeTrue();
        var verdict = new RolloutJudge(s_goal).Judge(Reports.Reply(Outdated(report)));
        (verdict.Services.Single().State, verdict.Problems.Single()).ShouldBe((ServiceState.Behind, RolloutProblem.Pending));
    }

    [Test]
    public void Records_that_cannot_be_read_confirm_nothing()
    {
        var rollout = new RolloutJudge(s_goal);
        rollout.OnReply(Reports.Reply(Reports.Of(1, "a/")), 0);
        rollout.Judge().Problems.ShouldBe([RolloutProblem.RecordsUnread, RolloutProblem.Pending]);
    }

    [Test]
    public void Only_a_new_rejection_of_the_latest_records_ends_a_wait()
    {
        var rollout = new RolloutJudge(s_goal, 0);
        var report = Reports.Of(1, "a/").Next(ServiceMarks.HasFailed) with { State = ServiceState.Rejected };
        rollout.Judge(Reports.Reply(report), 500).IsFinal.ShouldBeFalse();
        rollout.Judge(Reports.Reply(Outdated(report)), 2_000).IsFinal.ShouldBeFalse();
        var verdict = rollout.Judge(Reports.Reply(report), 3_000);
        (verdict.IsFinal, verdict.Problems.Single()).ShouldBe((true, RolloutProblem.Failed));
    }

    [Test]
    public void A_service_that_exits_after_its_confirmation_fails_the_wait()
    {
        var (rollout, report) = (new RolloutJudge(s_goal, 0), Reports.Of(1, "a/"));
        rollout.Judge(Reports.Reply(report), 2_000).IsConfirmed.ShouldBeTrue();
        rollout.Judge(Reports.Reply(report with { State = ServiceState.Exited }, Reports.Of(2, "a/")), 3_000)
            .Problems.ShouldBe([RolloutProblem.Failed]);
    }

    [Test]
    public void A_wait_accepts_a_successor_with_another_token_once_the_nodes_do()
    {
        var (rollout, first) = (new RolloutJudge(s_goal, 0), Reports.Of(1, "a/"));
        var next = first with { Process = first.Process with { Id = 2, StartedMs = 70_000 }, TimeMs = 80_000 };
        var (revoked, successor) = (ReceivedReport.Of("old", first, -20_000), Reports.Reply(next));
        rollout.Judge(successor with { Reports = [revoked, .. successor.Reports] }, 2_000)
            .Problems.ShouldBe([RolloutProblem.Lost]);
        rollout.Judge(successor, 3_000).IsConfirmed.ShouldBeTrue();
    }

    [TestCase(8UL, false, true, Description = "two commits in one update")]
    [TestCase(7UL, false, false, Description = "one batch")]
    [TestCase(8UL, true, false, Description = "a gap")]
    public void A_state_between_two_events_counts_only_if_it_has_existed(ulong nextIndex, bool isGap, bool counts)
    {
        ScanRecord first = new("a"u8.ToArray(), default, new(1, 7, 7, 1), null);
        ScanRecord next = new("b"u8.ToArray(), default, new(1, nextIndex, nextIndex, 1), null);
        var history = new DigestHistory(RecordDigest.Of([]));
        history.Follow([.. WatchUpdate.Of(first, next).Events.Select(change => change with { IsGap = isGap })]);
        history.Contains(RecordDigest.Of([first])).ShouldBe(counts);
        history.Latest.ShouldBe(RecordDigest.Of([next, first with { Value = "values do not count"u8.ToArray() }]));
    }

    [Test]
    public void A_token_sees_neither_other_prefixes_nor_reasons_that_may_name_their_keys()
    {
        var reply = Reports.Reply(Reports.Of(1, "a/", "b/") with { Reason = "changed: KEY" }, Reports.Of(2, "b/"));
        var seen = reply.SeenBy(Reports.Reader("a/"), s_goal.Prefix);
        var report = seen.Reports.Single().Report;
        (seen.IsRestricted, report.Sources.Single().Source, report.Reason).ShouldBe((false, Reports.Source("a/"), ""));
        reply.SeenBy(Reports.Token(AccessRole.Read), []).Reports.ShouldBe(reply.Reports);

        var monitor = Reports.Token(AccessRole.Monitor);
        reply.SeenBy(monitor, []).Reports.Select(one => (one.Report.Sources.Count, one.Report.Reason)).ShouldBe([(0, ""), (0, "")]);
        reply.SeenBy(monitor, s_goal.Prefix).Reports.ShouldBeEmpty("the monitor could probe for prefixes");
    }

    [TestCase(ServiceState.Stopped, 15_000, true)]
    [TestCase(ServiceState.Stopped, 15_001, false)]
    [TestCase(ServiceState.Current, 15_001, true)]
    public void A_service_of_a_wider_prefix_restricts_a_token_until_it_has_stopped(ServiceState state, long ageMs, bool restricts) =>
        Reports.Reply(Reports.Of(1, "a") with { State = state }).Shifted(-ageMs)
            .SeenBy(Reports.Reader("a/"), s_goal.Prefix).IsRestricted.ShouldBe(restricts);

    [TestCase("a/k", false, "a/", true)]
    [TestCase("a/k", false, "a/key", true)]
    [TestCase("a/k", true, "a/key", false)]
    [TestCase("a/k", true, "a/k", true)]
    [TestCase("a/k", false, "b/", false)]
    public void A_source_is_judged_if_a_change_under_the_prefix_can_reach_it(string keys, bool isKey, string prefix, bool isJudged) =>
        (Reports.Source(keys) with { IsKey = isKey }).Overlaps(Reports.Source(prefix).Prefix).ShouldBe(isJudged);

    [TestCase("0::/system.slice/system-shop.slice/shop@a:1.service\n", "shop@a:1.service")]
    [TestCase("0::/user.slice/user@1000.service/app.slice/shop.service/payload\n", "shop.service")]
    [TestCase("0::/user.slice/user@1000.service/app.slice/terminal-7.scope\n", "")]
    [TestCase("1:name=systemd:/system.slice/shop.service\n3:cpu:/other.service\n", "shop.service")]
    [TestCase("0::/\n", "")]
    public void The_unit_comes_from_the_cgroup(string cgroups, string unit) => ServiceProcess.UnitOf(cgroups).ShouldBe(unit);

    private static ServiceReport Outdated(ServiceReport report) =>
        report with { Sources = [(report.Sources[0].Source, RecordDigest.Unknown)] };
}
