using KvStore.Core.Node.Replicas.Writes;
using KvStore.Daemon.Etcd;
using KvStore.Daemon.Listeners;
using KvStore.Tests.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Etcd;

[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class OverloadWindowTests
{
    private const long Ms = 1_000_000;
    private const int Sufficient = 128, Full = 1_026;

    private static readonly WriteFlow s_heavy = WriteFlow.Of(1, null, takesSpace: true);

    private readonly ManualClock _clock = new();
    private readonly OverloadWindow _window = new();
    private readonly Queue<ListenerAdmission.Turn> _writes = new();
    private readonly ListenerAdmission _admission;

    public OverloadWindowTests() =>
        _admission = new ListenerAdmission(new StubHost { MeasureBaseWrite = () => Ms }, _clock);

    [Test]
    public void Without_an_overload_a_flow_may_fill_the_window() => Offer(Full).ShouldBe(Full);

    [Test]
    public void An_overloaded_flow_keeps_only_the_writes_that_keep_the_node_busy()
    {
        Overload();

        Offer(Full).ShouldBe(Sufficient);
        Offer(300, s_heavy with { Host = 2 }).ShouldBe(300);
        Offer(300, s_heavy with { TakesSpace = false }).ShouldBe(300);
    }

    [Test]
    public void Writes_that_meet_no_queue_raise_the_limit_and_slow_ones_lower_it()
    {
        Overload();
        Offer(Full);

        Complete(afterMs: 4);
        Offer(Full).ShouldBe(2 * Sufficient);
        Complete(afterMs: 5);
        Offer(Full).ShouldBe(Sufficient);
    }

    [Test]
    public void A_load_that_fits_into_the_window_is_served_again_after_four_seconds()
    {
        Overload();

        Seconds(8, writes: 500).ShouldBe([128, 128, 128, 128, 500, 500, 500, 500]);
    }

    [Test]
    public void The_limit_returns_when_the_flow_fills_the_window_again()
    {
        Overload();

        Seconds(9, writes: 2_000).ShouldBe([128, 128, 128, 128, Full, 128, 128, 128, Full]);
    }

    [Test]
    public void The_overload_ends_two_seconds_after_its_last_refusal()
    {
        Overload();

        Complete(afterMs: 2_000);

        Offer(Full).ShouldBe(Full);
    }

    private void Overload() => _window.TryShed(s_heavy, isExcess: true, _admission).ShouldBeTrue();

    /// <summary>Offers writes once a second, and returns how many of them were admitted each time.</summary>
    private List<int> Seconds(int seconds, int writes)
    {
        var admitted = new List<int>();
        while (admitted.Count < seconds)
        {
            admitted.Add(Offer(writes));
            Complete(afterMs: 1_000);
        }

        return admitted;
    }

    /// <summary>Returns how many of the writes were admitted. None of them has to wait.</summary>
    private int Offer(int writes, WriteFlow? other = null)
    {
        var (flow, before) = (other ?? s_heavy, _writes.Count);
        while (writes-- > 0)
        {
            if (_window.TryShed(flow, isExcess: false, _admission)) continue;
            var turn = _admission.EnterAsync(flow, bytes: 0, TimeSpan.FromHours(1), isRead: true).AsTask();
            turn.IsCompleted.ShouldBeTrue();
            _writes.Enqueue(turn.Result!);
        }

        return _writes.Count - before;
    }

    private void Complete(int afterMs)
    {
        _clock.BootTimeNs += afterMs * Ms;
        while (_writes.TryDequeue(out var write)) write.Dispose();
    }
}
