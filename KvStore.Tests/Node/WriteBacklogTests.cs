using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>The admission in front of a queue that completes writes in order, at a given rate.</summary>
internal sealed class WriteBacklogTests
{
    private const long Ms = 1_000_000;

    [Test]
    public void Keeps_the_capacity_and_bounds_the_wait([Values(2, 5, 10)] int factor, [Values(100, 16 << 10, 1 << 20)] int bytes)
    {
        var serviceNs = (bytes + 4_000) * 50L;

        var writes = Run(serviceNs / factor, bytes, _ => serviceNs);

        writes.Max(write => write.WaitNs).ShouldBeLessThan(4_500 * Ms);
        writes.Where(write => write.AtNs > 10_000 * Ms).Max(write => write.WaitNs).ShouldBeLessThan(1_000 * Ms);
        (writes.Count * serviceNs).ShouldBeGreaterThan(19_500 * Ms);
    }

    /// <summary>A primary's share of a disk of 4 MB/s during a flush.</summary>
    [Test]
    public void Bounds_the_wait_on_a_narrow_disk()
    {
        var writes = Run(10 * Ms, 16 << 10, _ => 30 * Ms);
        writes.Where(write => write.AtNs > 10_000 * Ms).Max(write => write.WaitNs).ShouldBeLessThan(1_000 * Ms);
        (writes.Count * 30).ShouldBeGreaterThan(19_500);
    }

    [Test]
    public void Keeps_its_limit_through_a_stall_during_an_overload()
    {
        var served = 0;
        var writes = Run(Ms, 16 << 10, _ => (++served == 2_000 ? 8_000 : 2) * Ms);
        var afterStall = writes.FindAll(write => write.AtNs > 13_000 * Ms);
        afterStall.Count.ShouldBeGreaterThan(3_000);
        afterStall.Max(write => write.WaitNs).ShouldBeLessThan(1_000 * Ms);
    }

    [Test]
    public void Refuses_nothing_soon_after_the_capacity_has_risen()
    {
        var writes = Run(Ms / 10, 100, atNs => atNs < 10_000 * Ms ? Ms / 2 : Ms / 20);

        writes.Count(write => write.AtNs >= 11_000 * Ms).ShouldBe(90_000);
    }

    /// <summary>Each value takes 250 ms, and four are always waiting.</summary>
    [Test]
    public void Large_values_may_wait_longer()
    {
        Run(250 * Ms, 16 << 20, atNs => (atNs == 0 ? 900 : 250) * Ms).Count.ShouldBe(80);
    }

    /// <summary>Offers writes for 20 seconds, and returns the admitted ones.</summary>
    private static List<(long AtNs, long WaitNs)> Run(long intervalNs, int bytes, Func<long, long> serviceNs)
    {
        var (backlog, flow) = (new WriteBacklog(new Prng(1)), WriteFlow.Of(1, null, takesSpace: true));
        var queue = new Queue<(WriteBacklog.Ticket Ticket, long EndNs)>();
        var admitted = new List<(long, long)>();
        for (var (nowNs, endNs) = (0L, 0L); nowNs < 20_000 * Ms; nowNs += intervalNs)
        {
            while (queue.TryPeek(out var next) && next.EndNs <= nowNs) backlog.Complete(queue.Dequeue().Ticket, next.EndNs);
            if (backlog.Refuses(flow, bytes, nowNs)) continue;
            var ticket = backlog.TicketFor(flow, bytes, nowNs);
            backlog.Add(ticket);
            endNs = Math.Max(endNs, nowNs) + serviceNs(nowNs);
            queue.Enqueue((ticket, endNs));
            admitted.Add((nowNs, endNs - nowNs));
        }

        return admitted;
    }
}
