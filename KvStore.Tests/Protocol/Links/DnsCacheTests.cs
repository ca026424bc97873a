using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

/// <summary>Name servers that are slow or down, and names with addresses at which no node answers.</summary>
internal sealed class DnsCacheTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_deadline = TimeSpan.FromSeconds(20);
    private static readonly IPAddress s_other = IPAddress.Parse("127.0.0.2");

    [Test]
    [Slow]
    public async Task The_lookup_does_not_count_against_the_timeout()
    {
        await using var node = new StubNode(3, _ => { });
        using var answer = new ManualResetEventSlim();
        var timeout = TimeSpan.FromSeconds(2);
        var names = new DnsCache(_ => answer.Wait(s_deadline) ? [IPAddress.Loopback] : []) { SlowAfter = timeout };
        var dialling = DialAsync(node, names, timeout);
        await Eventually.HoldsAsync(() => names.ProblemOf("node.test:1").StartsWith("the DNS lookup of node.test is slow", StringComparison.Ordinal));
        answer.Set();
        (await dialling).ShouldBe(IPAddress.Loopback);
    }

    [Test]
    public async Task The_last_answer_serves_while_the_name_server_is_slow()
    {
        using var answer = new ManualResetEventSlim(true);
        var current = IPAddress.Loopback;
        var names = new DnsCache(_ => answer.Wait(s_long) ? [current] : []) { SlowAfter = TimeSpan.FromMilliseconds(10) };
        await names.ResolveAsync("node.test", default);
        answer.Reset();
        current = s_other;
        (await names.ResolveAsync("node.test", default).WaitAsync(s_deadline)).ShouldBe([IPAddress.Loopback]);
        answer.Set();
        await Eventually.HoldsAsync(async () => (await names.ResolveAsync("node.test", default))[0].Equals(s_other));
    }

    [Test]
    public async Task The_last_answer_outlasts_a_name_server_that_is_down_but_not_a_name_that_is_gone()
    {
        var error = SocketError.Success;
        var names = new DnsCache(_ => error == SocketError.Success ? [s_other] : throw new SocketException((int)error)) { SlowAfter = s_long };
        await names.ResolveAsync("node.test", default);
        names.ProblemOf("node.test:1").ShouldBeEmpty();
        error = SocketError.TryAgain;
        (await names.ResolveAsync("node.test", default)).ShouldBe([s_other]);
        names.ProblemOf("node.test:1").ShouldStartWith("the DNS lookup of node.test fails: ");
        error = SocketError.HostNotFound;
        (await Should.ThrowAsync<SocketException>(names.ResolveAsync("node.test", default))).SocketErrorCode.ShouldBe(error);
    }

    [Test]
    public async Task Families_alternate_and_the_address_that_worked_comes_first()
    {
        IPAddress[] all = [.. "fd00::1 fd00::2 fd00::3 10.0.0.1 10.0.0.2".Split(' ').Select(IPAddress.Parse)];
        var names = new DnsCache(_ => all);
        string.Join(' ', await names.ResolveAsync("node.test", default)).ShouldBe("fd00::1 10.0.0.1 fd00::2 10.0.0.2 fd00::3");
        names.Prefer("node.test", all[4]);
        string.Join(' ', await names.ResolveAsync("node.test", default)).ShouldBe("10.0.0.2 fd00::1 10.0.0.1 fd00::2 fd00::3");
    }

    [Test]
    public async Task A_silent_first_address_does_not_hide_the_second()
    {
        await using var node = new StubNode(3, _ => { });
        var silent = new TaskCompletionSource<(ILink, IPEndPoint)>();
        var address = await DialAsync(node, new DnsCache(_ => [s_other, IPAddress.Loopback]), s_long, (to, lost) =>
        {
            if (!((IPEndPoint)to).Address.Equals(s_other)) return Dialler.ConnectAsync(to, lost);
            lost.Register(() => silent.TrySetCanceled(lost));
            return silent.Task;
        });
        address.ShouldBe(IPAddress.Loopback);
        silent.Task.IsCanceled.ShouldBeTrue("the attempt that has lost is ended");
    }

    [Test]
    public async Task Another_program_at_the_first_address_does_not_hide_the_second()
    {
        await using var node = new StubNode(3, _ => { });
        using var stranger = new TcpListener(s_other, IPEndPoint.Parse(node.Address).Port);
        stranger.Start();
        _ = stranger.AcceptSocketAsync().ContinueWith(accepted => accepted.Result.Dispose(), TaskScheduler.Default);
        (await DialAsync(node, new DnsCache(_ => [s_other, IPAddress.Loopback]), s_long)).ShouldBe(IPAddress.Loopback);
    }

    [Test]
    public async Task A_connection_that_comes_too_late_is_closed()
    {
        var (late, first, second) = (new TaskCompletionSource<MemoryStream>(), new MemoryStream(), new MemoryStream());
        var (winner, _) = await HappyEyeballs.ConnectAsync(
            [new IPEndPoint(s_other, 1), new IPEndPoint(s_other, 2)], (to, _) => to.Port == 1 ? late.Task : Task.FromResult(second), default)
            .WaitAsync(s_deadline);
        late.SetResult(first);
        await Eventually.HoldsAsync(() => !first.CanRead);
        winner.ShouldBeSameAs(second);
        second.CanRead.ShouldBeTrue();
    }

    [Test]
    public async Task If_all_addresses_fail_a_refusal_is_reported_rather_than_a_timeout()
    {
        await using var node = new StubNode(3, _ => { });
        var failure = await Should.ThrowAsync<KvException>(DialAsync(
            node, new DnsCache(_ => [s_other, IPAddress.Loopback]), s_long,
            (to, _) => throw (((IPEndPoint)to).Address.Equals(s_other) ? new OperationCanceledException() : new IOException("Connection refused"))));
        failure.Code.ShouldBe(KvError.Unreachable);
        failure.Message.ShouldEndWith(": Connection refused");
    }

    /// <summary>Returns the address at which the node has answered.</summary>
    private static async Task<IPAddress> DialAsync(
        StubNode node, DnsCache names, TimeSpan timeout, Func<EndPoint, CancellationToken, Task<(ILink, IPEndPoint)>>? connect = null)
    {
        var call = new Dialler.Call(new Hello(), timeout, connect ?? Dialler.ConnectAsync, Credentials: null);
        var (connection, _) = await Dialler.DialAsync($"node.test:{IPEndPoint.Parse(node.Address).Port}", call, names, default).WaitAsync(s_deadline);
        using (connection) return connection.Remote!.Address;
    }
}
