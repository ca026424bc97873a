using KvStore.Daemon.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Etcd;

internal sealed class CallLimitTests
{
    private const long Second = 1_000_000_000;

    [TestCase(200, 1_500, 2_048)]
    [TestCase(20_000, 700, 930)]
    [TestCase(1_000_000, 25, 42)]
    public void A_burst_may_open_two_windows_of_calls(int bytes, int least, int most)
    {
        var client = new Client(new()) { Bytes = bytes };
        client.Limit.ShouldBe(48);
        for (var round = 0; round < 20; round++) client.Round();
        client.Limit.ShouldBeInRange(least, most);
    }

    [Test]
    public void A_slow_cluster_has_about_a_second_of_calls_open()
    {
        var client = new Client(new()) { MaxRate = 600 };
        for (var round = 0; round < 100; round++)
        {
            client.Round();
            client.Limit.ShouldBeLessThan(600);
        }

        client.Limit.ShouldBeGreaterThan(350);
    }

    [TestCase(30)]
    [TestCase(300)]
    public void A_distant_client_gets_a_high_limit_although_few_of_its_calls_are_in_the_node(int roundTripMs)
    {
        var (client, served) = (new Client(new()), 0);
        for (var (trip, limit) = (0, client.Limit); trip < 7; trip++, limit = client.Limit)
        {
            client.NowNs += roundTripMs * Second / 1000;
            _ = client.Limit;
            for (var call = 0; call < limit; call++, served++)
            {
                client.Calls.Count(isLong: false, 1);
                client.Calls.Count(isLong: false, -1);
            }
        }

        served.ShouldBeGreaterThan(5_000);
    }

    [TestCase(200)]
    [TestCase(1_000_000)]
    public void Grpc_core_can_open_a_thousand_watches_after_any_burst(int bytes)
    {
        var client = new Client(new()) { IsGrpcCore = true, Bytes = bytes };
        client.Limit.ShouldBe(1_024);
        for (var round = 0; round < 20; round++) client.Round();
        client.EndAll();
        client.Limit.ShouldBeGreaterThanOrEqualTo(1_024);
    }

    [Test]
    public void The_limit_of_grpc_core_rises_ahead_of_its_watches_for_a_moment()
    {
        var client = new Client(new()) { IsGrpcCore = true };
        _ = client.Limit;
        for (var watch = 0; watch < 500; watch++) client.Calls.Count(isLong: true, 1);
        client.Limit.ShouldBeGreaterThan(5_000);
        client.NowNs += 3 * Second;
        client.Limit.ShouldBeInRange(1_524, 1_550);
    }

    [Test]
    public void Busy_connections_share_the_budget_until_they_are_idle()
    {
        var budget = new CallLimit.Budget();
        var clients = Enumerable.Range(0, 50).Select(_ => new Client(budget)).ToList();
        for (var round = 0; round < 20; round++) clients.ForEach(client => client.Round());
        clients.Sum(client => client.Limit).ShouldBeInRange(1_500, 2_500);

        foreach (var client in clients.Skip(1)) client.EndAll();
        for (var round = 0; round < 20; round++) clients[0].Round();
        clients[0].Limit.ShouldBeGreaterThan(1_500);
    }

    [TestCase(90 << 20)]
    [TestCase(0)]
    public void Long_calls_always_leave_room_for_a_short_one(long freeBytes)
    {
        var client = new Client(new()) { FreeBytes = freeBytes };
        for (var waiting = 1; waiting <= 5_000; waiting++)
        {
            client.Calls.Count(isLong: true, 1);
            client.Limit.ShouldBeInRange(waiting + 6, waiting + 48);
        }
    }

    [Test]
    public void The_limit_follows_the_free_memory_and_the_demand()
    {
        var client = new Client(new());
        for (var round = 0; round < 20; round++) client.Round();
        client.EndAll();
        client.FreeBytes = 8 << 20;
        client.Limit.ShouldBeInRange(200, 256);
        client.NowNs += 3 * Second;
        client.Limit.ShouldBe(48);
    }

    [TestCase(0)]
    [TestCase(20)]
    public void Steady_writers_are_never_refused(int cancelledPercent)
    {
        var client = new Client(new()) { CancelledPercent = cancelledPercent };
        client.RefusesWithin(20 * Second).ShouldBeFalse();
    }

    [Test]
    public void A_lasting_load_is_refused_until_its_client_has_stopped_cancelling_calls()
    {
        var client = new Client(new()) { CancelledPercent = 50 };
        client.RefusesWithin(5 * Second).ShouldBeFalse();
        client.RefusesWithin(Second).ShouldBeTrue();
        client.Limit.ShouldBeInRange(24, 40);

        client.CancelledPercent = 0;
        var calmNs = client.NowNs;
        while (client.NowNs - calmNs < Second / 2) client.Round();
        client.EndAll();
        client.Calls.TryShed(client.NowNs).ShouldBeTrue("the client's queue is still too long");

        while (client.NowNs - calmNs < 2 * Second) client.Round();
        client.EndAll();
        client.Calls.TryShed(client.NowNs).ShouldBeFalse("only the excess is refused");

        for (var round = 0; round < 3; round++) client.Round();
        client.Limit.ShouldBeInRange(270, 400);
        while (client.Calls.TryShed(client.NowNs)) client.Round();
        (client.NowNs - calmNs).ShouldBeInRange(30 * Second, 33 * Second);
        client.RefusesWithin(10 * Second).ShouldBeFalse();
    }

    [Test]
    public void Many_overloaded_connections_stay_narrow_although_few_are_busy()
    {
        var budget = new CallLimit.Budget();
        var clients = Enumerable.Range(0, 16).Select(_ => new Client(budget) { CancelledPercent = 100 }).ToList();
        for (var round = 0; round < 70; round++) clients.ForEach(client => client.Round());
        clients.Sum(client => client.Limit).ShouldBeLessThan(100);

        clients.ForEach(client => client.EndAll());
        clients[0].NowNs += Second;
        clients[0].Limit.ShouldBeInRange(8, 30);
    }

    /// <summary>Opens as many calls as it may. Each round ends half of them, and takes 100 ms.</summary>
    private sealed class Client(CallLimit.Budget budget)
    {
        private int _announced, _open, _ended;

        public CallLimit Calls { get; } = new(budget);

        public int Bytes { get; init; } = 200;

        public int MaxRate { get; init; } = int.MaxValue;

        public long FreeBytes { get; set; } = 90 << 20;

        public int CancelledPercent { get; set; }

        public long NowNs { get; set; } = Second;

        public bool IsGrpcCore { get; init; }

        public int Limit =>
            _announced = Calls.MaxStreams(_announced, FreeBytes, targetNs: 4 * Second / 10, NowNs, IsGrpcCore);

        public void Round()
        {
            NowNs += Second / 10;
            End(Math.Min(_open / 2, MaxRate / 10));
            for (var limit = Limit; _open < limit; _open++)
            {
                Calls.Count(isLong: false, 1);
                Calls.OnRequest(Bytes, NowNs);
            }
        }

        public bool RefusesWithin(long ns)
        {
            for (var endNs = NowNs + ns; NowNs < endNs && !Calls.TryShed(NowNs);) Round();
            return Calls.TryShed(NowNs);
        }

        public void EndAll() => End(_open);

        private void End(int count)
        {
            for (; count > 0; count--, _open--)
            {
                Calls.OnWriteEnded(isCancelled: _ended++ % 100 < CancelledPercent, NowNs);
                Calls.Count(isLong: false, -1);
            }
        }
    }
}
