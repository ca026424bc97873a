using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>A holder learns that its time is over without the timer thread, and without the thread pool.</summary>
[NonParallelizable]
internal sealed class LostLockTests
{
    [Test]
    public async Task A_holder_that_runs_before_its_timer_finds_the_lock_lost([Values] bool asksForReason)
    {
        var nodes = StubNode.Cluster(3, 16, (_, _) => { });
        var isOnPool = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (var client = await ClientOutcomeTests.Connect(nodes))
        {
            // No timer runs while this thread has the turn.
            lock (OwnThreads.Turn)
            {
                var schedule = new LeaseSchedule(ttlMs: 1_500, BootClock.NowMs);
                var held = new KvLock(client, "k"u8.ToArray(), 1, new WireRevision(1, 1, 1, 1), schedule);
                held.Lost.Register(() => isOnPool.SetResult(Thread.CurrentThread.IsThreadPoolThread));
                SpinWait.SpinUntil(() => BootClock.NowMs >= schedule.StopAtMs);

                if (asksForReason) held.LostReason.ShouldNotBeNull().ShouldContain("could not be renewed in time");
                else held.Lost.IsCancellationRequested.ShouldBeTrue();
            }

            (await isOnPool.Task.WaitAsync(TimeSpan.FromSeconds(20))).ShouldBeFalse();
        }

        await ClientOutcomeTests.Stop(nodes);
    }

    [TestCase(KvError.DiskFull, 0, false)]
    [TestCase(KvError.DiskFull, 600_000, false)]
    [TestCase(KvError.Unauthorized, 0, false)]
    [TestCase(KvError.Unauthorized, 600_000, true)]
    [TestCase(KvError.LeaseGone, 0, true)]
    public async Task Only_a_verdict_or_the_clock_ends_a_lease(KvError answer, long lateMs, bool isLost)
    {
        var nodes = StubNode.Cluster(3, 16, (_, request) => request.Refuse(answer));
        await using (var client = await ClientOutcomeTests.Connect(nodes))
        {
            // The first renewal is due at once, and only its failure brings the second one forward.
            var nowMs = BootClock.NowMs;
            var schedule = new LeaseSchedule(ttlMs: 600_000, nowMs - 120_000 - lateMs);
            var keeper = new LeaseKeeper(client, "k"u8.ToArray(), 1, schedule);
            SpinWait.SpinUntil(() => schedule.RenewAtMs < nowMs + 120_000, 60_000).ShouldBeTrue();
            keeper.Lost.IsCancellationRequested.ShouldBe(isLost);
        }

        await ClientOutcomeTests.Stop(nodes);
    }
}
