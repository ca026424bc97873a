using KvStore.Protocol.Client;
using KvStore.Protocol.Leasing;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>A holder learns that its time is over without the timer thread, and without the thread pool.</summary>
[NonParallelizable]
public sealed class LostLockTests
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
}
