using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

internal sealed class EventLoopTests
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

    [Test]
    public async Task Timers_run_on_the_loop_in_the_order_of_their_times_and_never_early()
    {
        using var loop = new EventLoop("test", e => throw e);
        var clock = new SystemClock();
        var ran = new List<(int DelayMs, bool IsEarly, string? Thread)>();
        var last = new TaskCompletionSource();
        loop.Post(new WorkItem(() =>
        {
            Start(3_600_000);
            Start(1).Dispose();

            // Each timer starts the next, so the timerfd is set for an earlier time than the pending one again and again.
            Start(20, () => Start(0, () => Start(5, last.SetResult)));
        }));
        await last.Task.WaitAsync(Timeout);
        ran.ShouldBe([(20, false, "test"), (0, false, "test"), (5, false, "test")]);
        EventLoop.TryPostAfter(0, new WorkItem(() => { })).ShouldBeNull("this thread has no loop");

        IDisposable Start(int delayMs, Action? next = null)
        {
            var dueNs = clock.BootTimeNs + (delayMs * 1_000_000L);
            return EventLoop.TryPostAfter(delayMs * 1_000_000L, new WorkItem(() =>
            {
                ran.Add((delayMs, clock.BootTimeNs < dueNs, Thread.CurrentThread.Name));
                next?.Invoke();
            }))!;
        }
    }

    [Test]
    public async Task While_a_blocking_item_hangs_the_loop_runs_items_and_timers_and_takes_no_second_one()
    {
        using var loop = new EventLoop("test", e => throw e);
        using var disk = new ManualResetEventSlim();
        var (timer, second, posted) = (new TaskCompletionSource(), new TaskCompletionSource<bool>(), new TaskCompletionSource());
        var hanging = new WorkItem(() =>
        {
            disk.Wait(2 * Timeout);
            loop.Post(new WorkItem(posted.SetResult));
        });
        loop.Post(new WorkItem(() =>
        {
            EventLoop.TryRunBlocking(hanging);
            EventLoop.TryPostAfter(1_000_000, new WorkItem(timer.SetResult));
        }));
        await timer.Task.WaitAsync(Timeout).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        loop.Post(new WorkItem(() => second.SetResult(EventLoop.TryRunBlocking(hanging))));
        (await second.Task.WaitAsync(Timeout).ConfigureAwait(ConfigureAwaitOptions.ForceYielding)).ShouldBeFalse();
        posted.Task.IsCompleted.ShouldBeFalse();
        disk.Set();
        await posted.Task.WaitAsync(Timeout).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
    }

    [Test]
    public void A_blocking_item_wakes_no_other_thread_if_the_loop_gets_no_event()
    {
        using var loop = new EventLoop("test", e => throw e);
        using var done = new ManualResetEventSlim();
        var threads = new List<int>();
        Next();
        done.Wait(Timeout).ShouldBeTrue();

        // The wake-up for the very first item may arrive late.
        threads.Zip(threads.Skip(1)).Count(pair => pair.First != pair.Second).ShouldBeLessThanOrEqualTo(1);

        void Next() => loop.Post(new WorkItem(() =>
        {
            threads.Add(Environment.CurrentManagedThreadId);
            if (threads.Count == 100) done.Set();
            else if (!EventLoop.TryRunBlocking(new WorkItem(Next))) Next();
        }));
    }

    /// <summary>Posts meet the loop in every phase of its release and return.</summary>
    [Test]
    public void One_thread_at_a_time_owns_the_loop_and_no_item_is_left_waiting()
    {
        using var loop = new EventLoop("test", e => throw e);
        using var ran = new SemaphoreSlim(0);
        var (inside, overlaps, blocked) = (0, 0, 0);
        var finish = new WorkItem(() => Inside(() => ran.Release()));
        var blocking = new WorkItem(() =>
        {
            Thread.SpinWait(++blocked % 300);
            loop.Post(finish);
        });
        var start = new WorkItem(() => Inside(() =>
        {
            if (!EventLoop.TryRunBlocking(blocking)) ran.Release();
        }));
        for (var i = 0; i < 5_000; i++)
        {
            loop.Post(start);
            Thread.SpinWait(i % 500);
            loop.Post(finish);
            (ran.Wait(Timeout) && ran.Wait(Timeout)).ShouldBeTrue($"round {i} ends");
        }

        overlaps.ShouldBe(0);
        blocked.ShouldBeGreaterThan(0);

        void Inside(Action work)
        {
            if (Interlocked.Increment(ref inside) > 1) Interlocked.Increment(ref overlaps);
            work();
            Interlocked.Decrement(ref inside);
        }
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
