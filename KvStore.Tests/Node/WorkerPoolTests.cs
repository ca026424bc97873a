using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[NonParallelizable]
internal sealed class WorkerPoolTests
{
    [Test]
    public void Hosts_are_queued_fairly_and_so_are_the_connections_of_a_host()
    {
        var scheduler = new SimScheduler(1);
        using var pool = new WorkerPool(scheduler, "reads", threads: 1);
        var done = new List<string>();
        (ulong, ushort, string)[] reads = [(1, 1, "a1"), (1, 1, "a2"), (1, 1, "a3"), (1, 2, "b1"), (1, 2, "b2"), (2, 1, "c1"), (2, 1, "c2")];
        foreach (var (host, port, name) in reads)
            pool.TryPost(new ClientAddress(host, port), 0, () => done.Add(name)).ShouldBeTrue();
        scheduler.RunUntilIdle();
        done.ShouldBe(["a1", "c1", "b1", "c2", "a2", "b2", "a3"]);
    }

    [Test]
    public void A_host_that_has_filled_the_queue_leaves_others_an_equal_share()
    {
        var scheduler = new SimScheduler(1);
        using var pool = new WorkerPool(scheduler, "reads", threads: 2);
        var (taken, done) = (0, 0);
        while (pool.TryPost(new ClientAddress(1, (ushort)taken), 4 << 20, () => done++)) taken++;
        taken.ShouldBe(15);
        while (pool.TryPost(new ClientAddress(2, 1), 4 << 20, () => done++)) taken++;
        taken.ShouldBe(15 + 7);
        scheduler.RunUntilIdle();
        done.ShouldBe(taken);
        pool.TryPost(new ClientAddress(1, 1), 4 << 20, () => done++).ShouldBeTrue();
    }

    [Test]
    public void Reads_that_are_late_end_without_a_thread_and_the_others_keep_their_order()
    {
        var scheduler = new SimScheduler(1);
        using var pool = new WorkerPool(scheduler, "reads", threads: 1);
        var done = new List<string>();
        foreach (var (port, deadlineNs, name) in ((ushort, long, string)[])[(1, 20, "a1"), (1, 10, "a2"), (1, 30, "a3"), (2, 10, "b1"), (3, 20, "c1")])
            pool.TryPost(new ClientAddress(1, port), 0, () => done.Add(name), deadlineNs).ShouldBeTrue();
        pool.EndLate(10);
        done.ShouldBe(["a2", "b1"]);
        scheduler.RunUntilIdle();
        done.ShouldBe(["a2", "b1", "a1", "c1", "a3"]);
    }

    [Test]
    public void A_read_that_hangs_holds_up_no_others_while_another_thread_is_free()
    {
        using var hung = new ManualResetEventSlim();
        using var others = new CountdownEvent(20);
        using var pool = new WorkerPool(new ThreadPoolScheduler(_ => { }), "reads", threads: 2);
        pool.TryPost(new ClientAddress(1, 1), 0, hung.Wait).ShouldBeTrue();
        for (var i = 0; i < others.InitialCount; i++) pool.TryPost(new ClientAddress(2, 1), 0, () => others.Signal()).ShouldBeTrue();
        var areDone = others.Wait(TimeSpan.FromSeconds(30));
        hung.Set();
        areDone.ShouldBeTrue($"{others.CurrentCount} wait for the one that hangs");
    }

    [Test]
    public void Cold_reads_keep_their_share_of_the_queue_and_end_when_they_are_late_or_the_pool_closes()
    {
        var scheduler = new SimScheduler(1);
        var pool = WorkerPool.ForReads(scheduler, "reads", threads: 1, coldThreads: 0);
        var (taken, done) = (0, 0);
        while (taken < 100 && pool.TryPost(new ClientAddress(1, 1), 4 << 20, Read, deadlineNs: taken + 1))
        {
            taken++;
            scheduler.RunUntilIdle();
        }

        (taken, done).ShouldBe((15, 0));
        pool.EndLate(5);
        done.ShouldBe(5);
        pool.TryPost(new ClientAddress(1, 1), 4 << 20, Read).ShouldBeTrue();
        pool.Dispose();
        done.ShouldBe(16);

        void Read() => done += CachedAttempt.IsRunning ? throw new ColdReadException() : 1;
    }

    [Test]
    public void Work_of_one_partition_runs_in_order_and_is_limited()
    {
        var scheduler = new SimScheduler(1);
        using var pool = new WorkerPool(scheduler, "reads", threads: 2);
        var done = new List<int>();
        var taken = Enumerable.Range(0, 2_000).Count(i => pool.TryPost(new PartitionId((ushort)(i % 3)), 0, () => done.Add(i)));
        taken.ShouldBe(1024);
        scheduler.RunUntilIdle();
        done.OrderBy(i => i % 3).ShouldBe(Enumerable.Range(0, taken).OrderBy(i => i % 3));
        pool.TryPost(new PartitionId(0), 32 << 20, () => { }).ShouldBeTrue();
        pool.TryPost(new PartitionId(1), 1, () => { }).ShouldBeFalse();
    }

    [Test]
    public void Dispose_runs_all_accepted_work_and_later_work_is_refused()
    {
        var pool = new WorkerPool(new SimScheduler(1), "reads", threads: 2);
        var done = 0;
        for (var i = 0; i < 5; i++)
        {
            pool.TryPost(new PartitionId(1), 0, () => done++).ShouldBeTrue();
            pool.TryPost(new ClientAddress(1, 1), 0, () => done++).ShouldBeTrue();
        }

        pool.Dispose();
        pool.TryPost(new PartitionId(1), 0, () => done++).ShouldBeFalse();
        pool.TryPost(new ClientAddress(1, 1), 0, () => done++).ShouldBeFalse();
        done.ShouldBe(10);
    }

    [Test]
    public void A_caller_that_switches_to_the_pool_always_resumes_and_learns_whether_it_has_closed()
    {
        var scheduler = new SimScheduler(1);
        var pool = new WorkerPool(scheduler, "frames", threads: 1);
        var results = new List<bool>();
        Switch();
        results.ShouldBeEmpty();
        scheduler.RunUntilIdle();
        Switch();
        pool.Dispose();
        Switch();
        scheduler.RunUntilIdle();
        results.ShouldBe([true, false, false]);

        void Switch()
        {
            var awaiter = pool.SwitchTo().GetAwaiter();
            awaiter.OnCompleted(() => results.Add(awaiter.GetResult()));
        }
    }
}
