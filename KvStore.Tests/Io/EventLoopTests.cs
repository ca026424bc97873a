using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

public sealed class EventLoopTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    [Test]
    public async Task Items_posted_by_other_threads_run_in_order_on_the_loop()
    {
        using var loop = new EventLoop("test", e => throw e);
        var done = new List<(int, string?)>();
        var last = new TaskCompletionSource();
        for (var i = 0; i < 3_000; i++)
        {
            var number = i;
            loop.Post(new WorkItem(() =>
            {
                done.Add((number, Thread.CurrentThread.Name));
                if (number == 2_999) last.SetResult();
            }));
        }

        await last.Task.WaitAsync(Timeout);
        done.ShouldBe(Enumerable.Range(0, 3_000).Select(i => (i, (string?)"test")));
    }

    /// <summary>A shard that always has more to do would otherwise hold up all connections.</summary>
    [Test]
    public async Task An_item_that_posts_itself_again_does_not_hold_up_others()
    {
        using var loop = new EventLoop("test", e => throw e);
        var isEnough = false;
        var again = default(WorkItem)!;
        again = new WorkItem(() =>
        {
            if (!Volatile.Read(ref isEnough)) loop.Post(again);
        });
        loop.Post(again);
        var ran = new TaskCompletionSource();
        loop.Post(new WorkItem(ran.SetResult));
        await ran.Task.WaitAsync(Timeout);
        Volatile.Write(ref isEnough, true);
    }

    /// <summary>Each post meets a loop that is about to sleep, or does already.</summary>
    [Test]
    public void No_item_waits_for_the_next_event()
    {
        using var loop = new EventLoop("test", e => throw e);
        using var ran = new SemaphoreSlim(0);
        var item = new WorkItem(() => ran.Release());
        for (var i = 0; i < 20_000; i++)
        {
            loop.Post(item);
            if (i % 3 == 0) Thread.SpinWait(i % 200);
            ran.Wait(Timeout).ShouldBeTrue($"item {i} runs");
        }
    }

    [Test]
    public void An_item_that_throws_is_reported_and_the_others_still_run()
    {
        Exception? reported = null;
        using var ran = new ManualResetEventSlim();
        using var loop = new EventLoop("test", e => reported = e);
        loop.Post(new WorkItem(() => throw new InvalidOperationException("planted")));
        loop.Post(new WorkItem(ran.Set));
        ran.Wait(Timeout).ShouldBeTrue();
        reported.ShouldBeOfType<InvalidOperationException>();
    }

    [Test]
    public void Items_posted_before_the_stop_still_run()
    {
        var done = 0;
        var loop = new EventLoop("test", e => throw e);
        for (var i = 0; i < 5_000; i++) loop.Post(new WorkItem(() => done++));
        loop.Dispose();
        done.ShouldBe(5_000);
    }

    [TestCase(1, 1)]
    [TestCase(4, 1)]
    [TestCase(7, 1)]
    [TestCase(8, 2)]
    [TestCase(16, 4)]
    [TestCase(48, 8)]
    [TestCase(256, 16)]
    public void A_quarter_of_the_processors_runs_loops(int processors, int loops) => EventLoops.CountFor(processors).ShouldBe(loops);
}
