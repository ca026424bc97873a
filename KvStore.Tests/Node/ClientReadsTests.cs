using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[NonParallelizable]
internal sealed class ClientReadsTests
{
    [Test]
    public void Hosts_take_turns_and_so_do_the_connections_of_a_host()
    {
        var scheduler = new SimScheduler(1);
        using var reads = new ClientReads(scheduler, "reads", lanes: 1);
        var done = new List<string>();
        foreach (var (host, port, name) in ((ulong, ushort, string)[])[(1, 1, "a1"), (1, 1, "a2"), (1, 1, "a3"), (1, 2, "b1"), (1, 2, "b2"), (2, 1, "c1"), (2, 1, "c2")])
            reads.TryPost(new ClientAddress(host, port), 0, () => done.Add(name)).ShouldBeTrue();
        scheduler.RunUntilIdle();
        done.ShouldBe(["a1", "c1", "b1", "c2", "a2", "b2", "a3"]);
    }

    [Test]
    public void A_host_that_has_taken_all_places_leaves_others_an_equal_part()
    {
        var scheduler = new SimScheduler(1);
        using var reads = new ClientReads(scheduler, "reads", lanes: 2);
        var (taken, done) = (0, 0);
        while (reads.TryPost(new ClientAddress(1, (ushort)taken), 4 << 20, () => done++)) taken++;
        taken.ShouldBe(15);
        while (reads.TryPost(new ClientAddress(2, 1), 4 << 20, () => done++)) taken++;
        taken.ShouldBe(15 + 7);
        scheduler.RunUntilIdle();
        done.ShouldBe(taken);
        reads.TryPost(new ClientAddress(1, 1), 4 << 20, () => done++).ShouldBeTrue();
    }

    [Test]
    public void Reads_that_are_late_end_without_a_thread_and_the_others_keep_their_turns()
    {
        var scheduler = new SimScheduler(1);
        using var reads = new ClientReads(scheduler, "reads", lanes: 1);
        var done = new List<string>();
        foreach (var (port, deadlineNs, name) in ((ushort, long, string)[])[(1, 20, "a1"), (1, 10, "a2"), (1, 30, "a3"), (2, 10, "b1"), (3, 20, "c1")])
            reads.TryPost(new ClientAddress(1, port), 0, () => done.Add(name), deadlineNs).ShouldBeTrue();
        reads.EndLate(10);
        done.ShouldBe(["a2", "b1"]);
        scheduler.RunUntilIdle();
        done.ShouldBe(["a2", "b1", "a1", "c1", "a3"]);
    }

    [Test]
    public void A_read_that_hangs_holds_up_no_others_while_another_thread_is_free()
    {
        using var hung = new ManualResetEventSlim();
        using var others = new CountdownEvent(20);
        using var reads = new ClientReads(new ThreadPoolScheduler(_ => { }), "reads", lanes: 2);
        reads.TryPost(new ClientAddress(1, 1), 0, hung.Wait).ShouldBeTrue();
        for (var i = 0; i < others.InitialCount; i++) reads.TryPost(new ClientAddress(2, 1), 0, () => others.Signal()).ShouldBeTrue();
        var areDone = others.Wait(TimeSpan.FromSeconds(30));
        hung.Set();
        areDone.ShouldBeTrue($"{others.CurrentCount} wait for the one that hangs");
    }
}
