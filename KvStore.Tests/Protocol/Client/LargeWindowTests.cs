using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class LargeWindowTests
{
    private static readonly Deadline Soon = Deadline.After(TimeSpan.FromMilliseconds(20));
    private static readonly Deadline Late = Deadline.After(TimeSpan.FromMinutes(1));

    [Test]
    public async Task Two_of_the_largest_requests_fit_and_a_third_waits()
    {
        var window = new LargeWindow();
        var largest = LargeWindow.PartsOf(Limits.ValueBytes + Limits.KeyBytes);
        for (var i = 0; i < 2; i++) (await window.TryEnterAsync(largest, Late, default)).ShouldBeTrue();
        (await window.TryEnterAsync(LargeWindow.PartsOf(1 << 20), Soon, default)).ShouldBeFalse();
        var third = window.TryEnterAsync(largest, Late, default).AsTask();
        window.Leave(largest);
        (await third).ShouldBeTrue();
    }

    [Test]
    public async Task A_request_that_stops_waiting_releases_its_parts()
    {
        var window = new LargeWindow();
        (await window.TryEnterAsync(10, Late, default)).ShouldBeTrue();
        using var cancellation = new CancellationTokenSource();
        var given = window.TryEnterAsync(10, Late, cancellation.Token).AsTask();
        await cancellation.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(given);
        (await window.TryEnterAsync(6, Late, default)).ShouldBeTrue();
    }

    [Test]
    public void Small_requests_do_not_wait() => LargeWindow.PartsOf(1000).ShouldBe(0);
}
