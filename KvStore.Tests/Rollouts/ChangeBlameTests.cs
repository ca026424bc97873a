using KvStore.Core.Rollouts;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Rollouts;

internal sealed class ChangeBlameTests
{
    private static readonly ScanRecord s_written = new("a/k"u8.ToArray(), default, new(1, 7, 7, 1), null);
    private static readonly ScanRecord s_foreign = new("b/k"u8.ToArray(), default, new(1, 8, 8, 1), null);

    [TestCase(ServiceState.Current, ServiceMarks.None, false, true)]
    [TestCase(ServiceState.Trial, ServiceMarks.None, false, false)]
    [TestCase(ServiceState.Rejected, ServiceMarks.None, false, false)]
    [TestCase(ServiceState.Current, ServiceMarks.AwaitsTurn, false, false)]
    [TestCase(ServiceState.Current, ServiceMarks.None, true, false)]
    public void A_change_explains_the_failure_of_a_current_service_that_has_tried_nothing_else(
        ServiceState was, ServiceMarks marks, bool hasOtherChange, bool explains)
    {
        var (goal, report) = (new RolloutGoal("a/"u8.ToArray()), Reports.Of(1, "a/", "b/"));
        var earlierMarks = was == ServiceState.Rejected ? ServiceMarks.HasFailed : report.Marks;
        var earlier = report.Next(earlierMarks) with { State = was };
        var before = new RolloutJudge(goal).Judge(Reports.Reply(earlier));
        var failure = report.Next(ServiceMarks.HasFailed | marks) with
        {
            State = ServiceState.Rejected,
            Sources =
            [
                (Reports.Source("a/"), RecordDigest.Of([s_written])),
                (Reports.Source("b/"), RecordDigest.Of(hasOtherChange ? [s_foreign] : [])),
            ],
        };
        var wait = new RolloutJudge(goal, waitBeganMs: 0);
        wait.OnRead(Reports.Source("a/"), RecordDigest.Of([s_written]));
        var after = wait.Judge(Reports.Reply(failure), nowMs: 2_000);
        after.IsFinal.ShouldBeTrue();
        new ChangeBlame(before, WatchUpdate.Of(s_written).Events).Explains(after).ShouldBe(explains);
    }
}
