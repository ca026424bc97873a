using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class NodeServicesTests
{
    [Test]
    public void A_timer_waits_for_its_delay_and_does_not_make_up_missed_intervals()
    {
        var clock = new SetClock();
        using var services = new NodeServices(clock);
        var runs = new List<long>();
        services.Every(10, () => runs.Add(clock.BootTimeNs), delayNs: 5);
        TickAt(services, clock, 0, 4, 5, 14, 15, 100, 101, 110);
        runs.ShouldBe([5, 15, 100, 110]);
    }

    [Test]
    public void A_postponed_timer_runs_as_soon_as_its_condition_holds()
    {
        var clock = new SetClock();
        using var services = new NodeServices(clock);
        var runs = new List<long>();
        services.Every(10, () => runs.Add(clock.BootTimeNs), onlyIf: () => clock.BootTimeNs >= 3);
        TickAt(services, clock, 0, 2, 3, 10, 13);
        runs.ShouldBe([3, 13]);
    }

    [Test]
    public void A_frame_has_at_most_one_handler_and_is_ignored_without_one()
    {
        using var services = new NodeServices(new SetClock());
        var handled = new List<(PeerFrame, ulong, int)>();
        services.Handle([PeerFrame.Digest, PeerFrame.Status], (_, type, requestId, body) => handled.Add((type, requestId, body.Length)));
        foreach (var type in new[] { PeerFrame.Status, PeerFrame.Raft, (PeerFrame)0xFF }) services.Dispatch(new NodeId(2), type, 7, [1, 2]);
        handled.ShouldBe([(PeerFrame.Status, 7, 2)]);
        Should.Throw<InvalidOperationException>(() => services.Handle([PeerFrame.Digest], (_, _, _, _) => { }));
    }

    [Test]
    public void Resources_are_disposed_in_the_order_of_registration()
    {
        var disposed = new List<int>();
        using (var services = new NodeServices(new SetClock()))
        {
            services.Own(new Resource(1, disposed), new Resource(2, disposed));
            services.Own(new Resource(3, disposed));
        }

        disposed.ShouldBe([1, 2, 3]);
    }

    private static void TickAt(NodeServices services, SetClock clock, params long[] timesNs)
    {
        foreach (var nowNs in timesNs)
        {
            clock.BootTimeNs = nowNs;
            services.Tick();
        }
    }

    private sealed class SetClock : IClock
    {
        public long BootTimeNs { get; set; }

        public long WallMs => 0;
    }

    private sealed class Resource(int number, List<int> disposed) : IDisposable
    {
        public void Dispose() => disposed.Add(number);
    }
}
