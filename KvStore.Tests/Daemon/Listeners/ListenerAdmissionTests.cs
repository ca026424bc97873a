using KvStore.Core.Node.Replicas.Writes;
using KvStore.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ListenerAdmissionTests
{
    private const long Second = 1_000_000_000;
    private const int Half = 9 << 20;

    private static readonly WriteFlow s_heavy = WriteFlow.Of(1, null, takesSpace: true);

    private readonly SkippingClock _clock = new();
    private ListenerAdmission _admission = null!;

    [SetUp]
    public void Start() => _admission = new ListenerAdmission(new StubHost(), _clock);

    [Test]
    public async Task A_burst_waits_in_order_and_another_flow_passes_it()
    {
        var burst = Enter(s_heavy, 4);

        Enter(s_heavy with { Host = 2 }, 1)[0].IsCompleted.ShouldBeTrue();
        burst.Select(turn => turn.IsCompleted).ShouldBe([true, true, false, false]);
        foreach (var turn in burst) (await turn).ShouldNotBeNull().Dispose();
        _admission.Writes.ShouldBe(1);
    }

    [Test]
    public async Task A_standing_queue_is_refused_until_the_window_has_room()
    {
        var turns = Enter(s_heavy, 3);
        _admission.TryShed(s_heavy).ShouldBeFalse();

        _clock.Advance(5 * Second);

        (await turns[2]).ShouldBeNull();
        _admission.TryShed(s_heavy).ShouldBeTrue();
        _admission.TryShed(s_heavy with { TakesSpace = false }).ShouldBeFalse();
        (await turns[0])!.Dispose();
        _admission.TryShed(s_heavy).ShouldBeFalse();
    }

    [Test]
    public async Task A_queue_for_etcd_is_overloaded_only_when_its_oldest_write_is_late()
    {
        _admission = new ListenerAdmission(new StubHost(), _clock, isEtcd: true);
        var turns = Enter(s_heavy, 3);
        var hasty = _admission.EnterAsync(s_heavy, Half, TimeSpan.FromSeconds(5), isRead: true);

        _clock.Advance(9 * Second);

        (await hasty).ShouldBeNull();
        _admission.TryShed(s_heavy).ShouldBeFalse();
        turns[2].IsCompleted.ShouldBeFalse();

        _clock.Advance(3_600 * Second);

        (await turns[2]).ShouldBeNull();
        _admission.TryShed(s_heavy).ShouldBeTrue();
    }

    [Test]
    public async Task The_window_for_etcd_follows_the_throughput()
    {
        var clock = new ManualClock();
        _admission = new ListenerAdmission(new StubHost(), clock, isEtcd: true);
        var turns = Enter(s_heavy, 4_000, bytes: 0);
        _admission.Writes.ShouldBe(130);

        foreach (var turn in turns[..2_000]) (await turn)!.Dispose();
        _admission.Writes.ShouldBe(1_026);

        foreach (var turn in turns[2_000..]) (await turn)!.Dispose();
        clock.BootTimeNs += 10 * Second;
        var later = Enter(s_heavy, 200, bytes: 0);
        _admission.Writes.ShouldBe(130);
        foreach (var turn in later) (await turn)!.Dispose();
    }

    [Test]
    public async Task Slow_uploads_are_no_overload_and_small_writes_pass_them()
    {
        var turns = Enter(s_heavy, 20, isRead: false);
        _admission.EnterAsync(s_heavy, 100, TimeSpan.FromHours(1), isRead: false).AsTask().IsCompleted.ShouldBeTrue();

        _clock.Advance(3_600 * Second);

        (await Task.WhenAll(turns)).ShouldAllBe(turn => turn != null);
        _admission.TryShed(s_heavy).ShouldBeFalse();
    }

    [Test]
    public async Task Uploads_that_have_waited_long_do_not_begin_together()
    {
        var turns = Enter(s_heavy, 10_000, isRead: false);
        _clock.Advance(3_600 * Second);

        await turns.Where(turn => !turn.IsCompleted).ElementAt(2);

        turns[^1].IsCompleted.ShouldBeFalse();
        foreach (var turn in turns) (await turn).ShouldNotBeNull().Dispose();
    }

    private List<Task<ListenerAdmission.Turn?>> Enter(
        WriteFlow flow, int count, bool isRead = true, int bytes = Half) =>
        [.. Enumerable.Range(0, count).Select(
            _ => _admission.EnterAsync(flow, bytes, TimeSpan.FromHours(1), isRead).AsTask())];
}
