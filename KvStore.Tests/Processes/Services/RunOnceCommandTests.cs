using System.Net;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class RunOnceCommandTests : ServiceFixture
{
    [Test]
    public void Of_three_racing_processes_one_runs_the_job_and_all_succeed()
    {
        using BackgroundProcess first = Job(), second = Job(), third = Job();
        var results = new[] { first.End(), second.End(), third.End(), Run("run-once", Key, "--every", "1h", "--wait", "0", "--", "echo", "ran") };
        results.ShouldAllBe(result => result.ExitCode == 0);
        string.Concat(results.Select(result => result.Out)).ShouldBe("ran\n");
        results[^1].Error.ShouldContain($"succeeded on {Dns.GetHostName()}");

        BackgroundProcess Job() => Start("run-once", Key, "--every", "1h", "--", "echo", "ran");
    }

    [Test]
    public void After_a_failure_the_next_one_tries()
    {
        using var failing = Start(["run-once", Key, "--every", "1h", .. Obedient]).Prints("running");
        using var next = Start("run-once", Key, "--every", "1h", "--", "echo", "ran").Prints("waiting for the lock");
        failing.Type("3\n");
        failing.End().ExitCode.ShouldBe(3);
        (next.End().ExitCode, next.Out).ShouldBe((0, "ran\n"));
    }

    [Test]
    public void The_success_expires_the_given_time_after_the_start()
    {
        var fence = Run("run-once", Key, "--every", "1h", "--", "sh", "-c", "echo $KVCTL_FENCE").Out;
        var start = DateTimeOffset.FromUnixTimeMilliseconds(long.Parse(fence, null) >> 16);
        Run("get", Key, "--quorum", "--json").Json.GetProperty("expires_at").GetDateTimeOffset().ShouldBe(start.AddHours(1));
    }

    [Test]
    public void A_success_keeps_its_own_period_and_a_shorter_one_says_so()
    {
        Run("run-once", Key, "--every", "1h", "--", "true").ExitCode.ShouldBe(0);
        var skipped = Run("run-once", Key, "--every", "1s", "--", "echo", "ran");
        (skipped.ExitCode, skipped.Out).ShouldBe((0, ""));
        skipped.Error.ShouldContain("that run had a longer --every");
    }

    [Test]
    public void A_job_that_is_due_runs_again()
    {
        for (var i = 0; i < 2; i++) Run("run-once", Key, "--every", "1ms", "--", "echo", "ran").Out.ShouldBe("ran\n");
    }

    [Test]
    public void A_job_that_was_told_to_stop_does_not_count_as_done()
    {
        using var job = Start("run-once", Key, "--every", "1h", "--", "sh", "-c", "trap 'exit 0' TERM; echo running; sleep 600 & wait").Prints("running");
        job.Signal(BackgroundProcess.SigTerm);
        job.End();
        ValueOf(Key).ShouldBeNull();
    }

    [Test]
    public void A_job_whose_background_work_is_terminated_does_not_count_as_done()
    {
        var job = Run("run-once", Key, "--every", "1h", "--", "sh", "-c", "sleep 600 &");
        (job.ExitCode, ValueOf(Key)).ShouldBe((1, null));
        job.Error.ShouldContain("left processes running");
    }

    [Test]
    public void A_success_without_the_lock_is_not_recorded()
    {
        Shell("kvctl run-once $KEY --every 1h -- kvctl delete $KEY --if-held").ExitCode.ShouldBe(11);
        ValueOf(Key).ShouldBeNull();
    }

    [Test]
    public void A_record_that_never_expires_is_not_taken_for_a_success()
    {
        Run("put", Key, "data").ExitCode.ShouldBe(0);
        var refused = Run("run-once", Key, "--every", "1h", "--", "echo", "ran");
        (refused.ExitCode, refused.Out).ShouldBe((4, ""));
    }

    [Test]
    public void Hosts_that_have_waited_accept_a_slow_success_and_a_later_one_runs_the_job()
    {
        string[] job = ["run-once", Key, "--every", "1ms", "--", "echo", "ran"];
        using var slow = Start([.. job[..4], .. Obedient]).Prints("running");
        using var first = Start(job).Prints("waiting for the lock");
        using var second = Start(job).Prints("waiting for the lock");
        slow.Type("0\n");
        slow.End().ExitCode.ShouldBe(0);
        (first.End().ExitCode, second.End().ExitCode, first.Out + second.Out).ShouldBe((0, 0, ""));
        Run(job).Out.ShouldBe("ran\n");
    }
}
