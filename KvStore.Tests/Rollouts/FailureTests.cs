using KvStore.Core.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Services;
using KvStore.Tests.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Rollouts;

/// <summary>What a verdict makes of failures, successors, standbys and names.</summary>
internal sealed class FailureTests
{
    private const ServiceMarks Passed = ServiceMarks.HasPassed, Failed = ServiceMarks.HasFailed;

    private static readonly RolloutGoal s_goal = new("a/"u8.ToArray());

    /// <summary>A service on another host that is confirmed in each reply.</summary>
    private static readonly ServiceReport s_healthy = Reports.Of(9, "a/");

    [TestCase(Passed | Failed, true, RolloutProblem.Failed)]
    [TestCase(Failed, true, RolloutProblem.Failed)]
    [TestCase(Passed | Failed, false, null)]
    [TestCase(Passed, true, null)]
    public void Ignoring_lost_services_waives_no_failure_with_the_latest_records(
        ServiceMarks marks, bool isLatest, RolloutProblem? problem)
    {
        var exited = Run(1, ServiceState.Exited, marks);
        var verdict = Judge(s_goal with { IgnoresLost = true }, (isLatest ? exited : Outdated(exited), 600));
        verdict.Problems.Cast<RolloutProblem?>().SingleOrDefault().ShouldBe(problem);
    }

    [TestCase(ServiceState.Stopped, ServiceMarks.None, false)]
    [TestCase(ServiceState.Trial, ServiceMarks.None, false)]
    [TestCase(ServiceState.Current, Passed, true)]
    public void Only_a_successor_that_has_passed_ends_a_failure(ServiceState state, ServiceMarks marks, bool ends) =>
        Judge(
        s_goal with { IgnoresLost = true }, (Run(1, ServiceState.Exited, Failed), 60), (Run(2, state, marks), 30))
        .IsConfirmed.ShouldBe(ends);

    [Test]
    public void Of_a_crash_loop_only_the_first_and_the_last_failure_stay()
    {
        var loop = Enumerable.Range(1, 8)
            .Select(run => (Run(run, ServiceState.Exited, run == 1 ? Passed | Failed : Failed), 99));
        Judge(s_goal, [.. loop]).Services.Select(row => row.Report.Process.Id).Order().ShouldBe([1UL, 8UL, 9UL]);
    }

    [TestCase("", Failed, true)]
    [TestCase("", Passed | Failed, false)]
    [TestCase("shop.service", Failed, false)]
    public void A_run_from_a_shell_that_has_never_worked_blocks_no_later_change(
        string unit, ServiceMarks marks, bool isStray)
    {
        var run = Outdated(Run(1, ServiceState.Exited, marks));
        Judge(s_goal, (run with { Process = run.Process with { Unit = unit } }, 20)).IsConfirmed.ShouldBe(isStray);
    }

    [TestCase(11, null, false, Description = "a restart may still come")]
    [TestCase(13, null, true)]
    [TestCase(60, ServiceState.Trial, false, Description = "the successor may pass")]
    [TestCase(2, ServiceState.Exited, true)]
    [TestCase(2, ServiceState.Stopped, true, Description = "the successor has exited with 0")]
    public void A_failure_ends_a_wait_unless_a_restart_may_help(int seconds, ServiceState? successor, bool isFinal)
    {
        List<(ServiceReport, int)> reports = [(Run(1, ServiceState.Exited, Passed | Failed), seconds)];
        if (successor is { } state) reports.Add((Run(2, state, ServiceMarks.None) with { Reason = "exited" }, 0));
        new RolloutJudge(s_goal, 0).Judge(Reply([.. reports]), seconds * 1_000).IsFinal.ShouldBe(isFinal);
    }

    [TestCase("", 20_000, true)]
    [TestCase("", 0, false, Description = "it ran before the failure")]
    [TestCase("shop.service", 20_000, false)]
    public void The_successor_of_a_container_has_another_host_name(string unit, int startedMs, bool isConfirmed)
    {
        var (failed, next) = (Run(1, ServiceState.Exited, Failed), Run(2, ServiceState.Current, Passed));
        failed = failed with { Process = failed.Process with { Unit = unit } };
        next = next with { Process = next.Process with { Unit = unit, Host = "pod-b", StartedMs = startedMs } };
        Judge(s_goal with { IgnoresLost = true }, (failed, 30), (next, 0)).IsConfirmed.ShouldBe(isConfirmed);
    }

    [TestCase("app.east.example", "app.west.example", false)]
    [TestCase("app", "app.west.example", false)]
    [TestCase("app.west.example", "app.west.example", true)]
    public void A_successor_has_the_same_host(string before, string after, bool replaces)
    {
        Judge(s_goal, (OnHost(1, before), 30), (OnHost(2, after), 0))
            .IsConfirmed.ShouldBe(replaces);

        static ServiceReport OnHost(int run, string host)
        {
            var report = Run(run, ServiceState.Current, Passed);
            var process = report.Process with { Host = host };
            return report with { Process = process };
        }
    }

    [TestCase(0, true)]
    [TestCase(40_000, false, Description = "another host of that name")]
    public void Processes_without_a_boot_id_share_a_clock_if_their_host_has_booted_at_the_same_time(
        int offsetMs, bool replaces)
    {
        var crashed = Reports.Of(1, "a/") with { State = ServiceState.Exited };
        var process = crashed.Process with { Id = 2, Boot = 77, StartedMs = crashed.TimeMs + 100 + offsetMs };
        var next = Reports.Of(1, "a/") with { Process = process, TimeMs = crashed.TimeMs + 30_000 + offsetMs };
        Judge(s_goal, (crashed, 30), (next, 0)).IsConfirmed.ShouldBe(replaces);
    }

    [TestCase("billing", "a", true)]
    [TestCase("billing", "b", false)]
    [TestCase("web", "a", false)]
    public void A_standby_is_confirmed_only_beside_a_holder_of_its_lock_with_its_program(
        string program, string key, bool isConfirmed)
    {
        var standby = Run(1, ServiceState.Current, Passed | ServiceMarks.IsStandby);
        var holder = Reports.Of(2, "a/").Next(Passed);
        Judge(s_goal, (Under(standby, "billing", new("a", IsWaiting: true)), 0),
            (Under(holder, program, new(key, false)), 0))
            .IsConfirmed.ShouldBe(isConfirmed);

        static ServiceReport Under(ServiceReport report, string program, LockUse use) =>
            report with { Process = report.Process with { Program = program }, Reason = $"{use}" };
    }

    [TestCase(ServiceMarks.IsUnhealthy, false)]
    [TestCase(Failed, false)]
    [TestCase(ServiceMarks.None, true, Description = "the trial of a later change")]
    public void A_failure_takes_a_confirmation_back(ServiceMarks marks, bool stays)
    {
        var (rollout, report) = (new RolloutJudge(s_goal, 0), Run(1, ServiceState.Current, Passed));
        rollout.Judge(Reply((report, 0)), 2_000).IsConfirmed.ShouldBeTrue();
        var later = report.Next(Passed | marks) with { State = ServiceState.Trial };
        rollout.Judge(Reply((later, 0)), 3_000).IsConfirmed.ShouldBe(stays);
    }

    [TestCase(ServiceState.Current, false, "fewer instances of shop.service", false)]
    [TestCase(ServiceState.Current, true, "Confirmed", true)]
    [TestCase(ServiceState.Stopped, false, "Confirmed", true)]
    public void Services_that_ran_before_a_deploy_must_run_after_it(
        ServiceState was, bool ignoresLost, string text, bool isFinal)
    {
        var before = Judge(s_goal, (Run(1, was, Passed), 0)).Services;
        var goal = s_goal with { Before = before, IgnoresLost = ignoresLost };
        var after = Judge(goal, (Run(1, ServiceState.Stopped, Passed), 20));
        TextOf(after).ShouldContain(text);
        after.IsFinal.ShouldBe(isFinal);
    }

    [TestCase(0, false)]
    [TestCase(20, true)]
    public void A_deploy_does_not_wait_for_a_host_that_was_lost_before_it(int silentSeconds, bool isFinal)
    {
        var lost = Run(1, ServiceState.Current, Passed);
        var after = Judge(s_goal with { Before = Judge(s_goal, (lost, silentSeconds)).Services }, (lost, 60));
        (after.Problems.Single(), after.IsFinal).ShouldBe((RolloutProblem.Lost, isFinal));
    }

    [Test]
    public void A_confirmed_process_that_misses_a_report_holds_the_wait_up()
    {
        var (rollout, report) = (new RolloutJudge(s_goal, 0), Run(1, ServiceState.Current, Passed));
        rollout.Judge(Reply((report, 0)), 2_000).IsConfirmed.ShouldBeTrue();
        rollout.Judge(Reply((report, 7)), 9_000).Problems.ShouldBe([RolloutProblem.Pending]);
    }

    [TestCase("shop.service", null, "Confirmed: 1 service")]
    [TestCase("shop", null, "Confirmed: 1 service")]
    [TestCase("shop", 2, "asks for 2. --service leaves out mail@1.service. Only")]
    [TestCase("shop shpo", null, "no running service called 'shpo'")]
    [TestCase("shop shpo", null, "the Python and Node clients")]
    [TestCase("shop mail@", null, "1 service has failed")]
    [TestCase("mail@1", null, "1 service has failed")]
    public void Names_choose_the_services_and_each_must_run(string names, int? least, string text)
    {
        var mail = Run(1, ServiceState.Rejected, Failed);
        var goal = s_goal with { Names = names.Split(' '), MinServices = least };
        TextOf(Judge(goal, (mail with { Process = mail.Process with { Unit = "mail@1.service" } }, 0)))
            .ShouldContain(text);
    }

    [Test]
    public void A_confirmation_names_a_missing_node_and_advises_no_minimum_that_was_given()
    {
        var reply = Reply((Run(1, ServiceState.Stopped, Passed), 60));
        reply = reply with { Nodes = [.. reply.Nodes.Take(2), (3, ReportCoverage.Missing)] };
        var text = TextOf(new RolloutJudge(s_goal with { MinServices = 1 }).Judge(reply));
        text.ShouldMatch("Confirmed: .*\nWarning: .*3 did not answer");
        text.ShouldNotContain("--min");
    }

    [Test]
    public void The_table_names_the_programs_of_a_unit_that_has_several()
    {
        var worker = s_healthy with { Process = s_healthy.Process with { Id = 1, Program = "worker" } };
        TextOf(Judge(s_goal, (worker, 0))).ShouldMatch(@"(?s)(shop.service \((shop|worker)\) +host9.*){2}");
    }

    [TestCase(3_500, true)]
    [TestCase(3_990, true)]
    [TestCase(4_050, false)]
    public void A_reason_is_shortened_until_the_report_fits(int prefixBytes, bool fits)
    {
        var composer = new ReportComposer(s_healthy.Process, [Reports.Source(new string('p', prefixBytes))]);
        composer.Set(new(ServiceState.Rejected, Digests: null, string.Concat(Enumerable.Repeat("\U0001F511", 900))));
        composer.Fits.ShouldBe(fits);
        (RandomMessages.Bytes(composer.Next(0).Encode).Length <= ServiceReport.MaxBytes).ShouldBe(fits);
    }

    [Test]
    public void The_sequence_grows_whatever_the_marks_are()
    {
        var first = s_healthy.Next((ServiceMarks)ushort.MaxValue);
        var second = first.Next(ServiceMarks.None);
        second.Sequence.ShouldBeGreaterThan(first.Sequence);
        (second.Marks, second.HasMarks).ShouldBe((ServiceMarks.None, true));
    }

    /// <summary>The last report of one of the processes that follow each other on host1.</summary>
    private static ServiceReport Run(int number, ServiceState state, ServiceMarks marks)
    {
        var report = Reports.Of(1, "a/").Next(marks);
        var process = report.Process with { Id = (ulong)number, StartedMs = number * 10_000 };
        return report with { Process = process, TimeMs = process.StartedMs + 5_000, State = state };
    }

    private static ServiceReport Outdated(ServiceReport report) =>
        report with { Sources = [(report.Sources[0].Source, new RecordDigest(7))] };

    private static ServicesReply Reply(params (ServiceReport Report, int AgeSeconds)[] reports) => Reports.Reply() with
    {
        Reports =
        [
            .. reports.Append((Report: s_healthy, AgeSeconds: 0))
                .Select(each => ReceivedReport.Of("shop", each.Report, -1_000L * each.AgeSeconds)),
        ],
    };

    private static RolloutVerdict Judge(RolloutGoal goal, params (ServiceReport Report, int AgeSeconds)[] reports) =>
        new RolloutJudge(goal).Judge(Reply(reports));

    private static string TextOf(RolloutVerdict verdict) => new ServicesDocument(verdict, NodeNames.Numbers).Text();
}
