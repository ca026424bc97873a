using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class TickTimerTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    [Test]
    public void Each_due_time_gets_a_tick_within_one_step_and_no_other_time_does()
    {
        using var clock = new ManualTimer();
        long[] due = [1, 19, 20, 21, 3000, 60_001];
        List<long> ticks = [];
        using var timer = clock.Drive(nowMs =>
        {
            ticks.Add(nowMs);
            return due.FirstOrDefault(dueMs => dueMs > nowMs, TickTimer.Never);
        });
        foreach (var dueMs in due.OrderDescending()) timer.TickAt(dueMs);
        clock.Advance(100_000);
        ticks.ShouldBe([20, 40, 3000, 60_020]);
    }

    [Test]
    public void Requests_that_are_due_after_the_next_tick_do_not_change_the_timer()
    {
        using var clock = new ManualTimer();
        using var timer = clock.Drive(_ => TickTimer.Never);
        for (var i = 0; i < 4000; i++)
        {
            timer.TickAt(clock.NowMs + 400);
            clock.Advance(1);
        }

        clock.Changes.ShouldBe(10);
    }

    [Test]
    public void A_tick_that_is_asked_for_during_a_tick_follows_it()
    {
        using var clock = new ManualTimer();
        List<long> ticks = [];
        TickTimer timer = null!;
        using var owned = timer = clock.Drive(nowMs =>
        {
            if (ticks.Count == 0)
            {
                timer.TickAt(100);
                clock.Advance(500);
            }

            ticks.Add(nowMs);
            return TickTimer.Never;
        });
        timer.TickSoon();
        clock.Advance(1000);
        ticks.ShouldBe([20, 521]);
    }

    [Test]
    public void A_request_may_race_with_the_end_of_its_client()
    {
        var timer = new TickTimer(_ => TickTimer.Never, TimeProvider.System, () => 0);
        timer.Dispose();
        Should.NotThrow(timer.TickSoon);
    }

    /// <summary>The ticks are: the new connection, two measurements of the round trip with their answers, and the deadline. Each step would make 60.</summary>
    [Test]
    public async Task A_client_sleeps_while_it_waits_for_a_poll_and_wakes_for_the_deadline()
    {
        await using var node = new StubNode(1, _ => { });
        using var channels = new ChannelPool(new KvClientOptions { Endpoints = [node.Address], ConnectTimeout = s_patience });
        var ticks = 0;
        channels.TopologySeen = _ =>
        {
            Interlocked.Increment(ref ticks);
            return false;
        };
        var (connection, _) = await channels.Get(node.Address).ConnectAsync(Deadline.After(s_patience), default);
        var deadline = Deadline.After(TimeSpan.FromMilliseconds(1200));
        var reply = await connection!.SendAsync(new OtherRequest(FrameType.Changes), _ => 0, deadline, default, default).AsTask().WaitAsync(s_patience);
        (reply.Failure, deadline.IsOver).ShouldBe((KvError.DeadlineExceeded, true));
        ticks.ShouldBeLessThan(15);
    }

    /// <summary>Hundreds of clients on a node's host must not take its CPU time when it is slow.</summary>
    [TestCase(false)]
    [TestCase(true)]
    public async Task A_client_sleeps_while_it_waits_for_a_silent_node(bool isTopologyStale)
    {
        await using var node = new StubNode(1, _ => { }) { Mute = true };
        var options = new KvClientOptions { Endpoints = [node.Address], ConnectTimeout = s_patience };
        using var channels = new ChannelPool(options with { PingInterval = TimeSpan.FromSeconds(6) });
        var ticks = 0;
        channels.TopologySeen = _ => Interlocked.Increment(ref ticks) > 0 && isTopologyStale;
        var (connection, _) = await channels.Get(node.Address).ConnectAsync(Deadline.After(s_patience), default);
        var began = Deadline.NowMs;
        var reply = await connection!
            .SendAsync(new OtherRequest(FrameType.Changes), _ => 0, Deadline.After(s_patience), default, default);
        reply.Message.ShouldContain("does not answer a Ping");
        ((long)ticks).ShouldBeLessThan(10 + ((Deadline.NowMs - began) / 200));
    }

    [Test]
    public async Task A_tick_after_a_pause_of_the_client_counts_an_answer_from_before_it()
    {
        await using var node = new StubNode(1, request => request.Reply(FrameType.TopologyReply, _ => { }));
        node.Mute = true;
        using var timer = new TickTimer(_ => TickTimer.Never, TimeProvider.System, () => 0);
        var options = new KvClientOptions { Endpoints = [node.Address], ConnectTimeout = s_patience };
        options = options with { PingInterval = TimeSpan.FromMilliseconds(1) };
        using var connection = await NodeConnection.OpenAsync(node.Address, options, null, 0, timer, default);
        var pingedMs = Deadline.NowMs + 1;
        connection.Tick(pingedMs);
        SpinWait.SpinUntil(() => Deadline.NowMs >= pingedMs);
        var request = new OtherRequest(FrameType.Topology);
        (await connection.SendAsync(request, _ => 0, Deadline.After(s_patience), default, default)).Ok.ShouldBeTrue();

        // The late tick must send a new ping, and not wait for a second answer to the first.
        var pings = node.Pings;
        var resumedMs = pingedMs + 60_000;
        connection.RoundTrip.IsDue(resumedMs);
        connection.Tick(resumedMs);
        (await connection.SendAsync(request, _ => 0, Deadline.After(s_patience), default, default)).Ok.ShouldBeTrue();
        node.Pings.ShouldBe(pings + 1);
    }

    /// <summary>A clock with one timer. Both move only in <see cref="Advance"/>.</summary>
    private sealed class ManualTimer : TimeProvider, ITimer
    {
        private Action? _fire;
        private long _dueMs = long.MaxValue;

        public long NowMs { get; private set; }

        public int Changes { get; private set; }

        public TickTimer Drive(Func<long, long> tick) => new(tick, this, () => NowMs);

        public void Advance(int ms)
        {
            for (var i = 0; i < ms; i++)
            {
                if (++NowMs < _dueMs) continue;
                _dueMs = long.MaxValue;
                _fire?.Invoke();
            }
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            _fire = () => callback(state);
            return this;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _dueMs = NowMs + (long)dueTime.TotalMilliseconds;
            Changes++;
            return true;
        }

        public void Dispose() => _fire = null;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
