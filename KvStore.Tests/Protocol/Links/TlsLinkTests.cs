using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Threading.Channels;
using KvStore.Core.Io;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

/// <summary>On both kinds of link: that of clients, and that of event loops.</summary>
[TestFixture(true)]
[TestFixture(false)]
internal sealed class TlsLinkTests(bool isOnLoop)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly CancellationToken Never = CancellationToken.None;

    private EventLoops _loops = null!;
    private ILink _caller = null!;
    private ILink _called = null!;
    private TlsKey _key = null!;

    [SetUp]
    public async Task ConnectAsync()
    {
        _loops = new EventLoops(1, e => throw e);
        _key = TlsKey.Draw();
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(listener.LocalEndPoint!);
        (_caller, _called) = (Serve(socket), Serve(await listener.AcceptAsync()));
    }

    [TearDown]
    public void Disconnect()
    {
        _caller.Dispose();
        _called.Dispose();
        _key.Dispose();
        _loops.Dispose();
    }

    [Test]
    public async Task Everything_arrives_in_order_both_ways_at_once()
    {
        var (caller, called) = await HandshakeAsync();
        await Task.WhenAll(ExchangeAsync(caller, called, 1), ExchangeAsync(called, caller, 2)).WaitAsync(Timeout);
        caller.BytesSent.ShouldBe(called.BytesSent);
    }

    [Test]
    public async Task A_side_that_never_reads_holds_up_only_the_replies_to_it()
    {
        var (caller, called) = await HandshakeAsync();
        var replying = called.SendAsync(new byte[64 << 20]).AsTask();
        await ExchangeAsync(caller, called, 3).WaitAsync(Timeout);
        replying.IsCompleted.ShouldBeFalse();
        called.BytesSent.ShouldBeLessThan(48 << 20);
        called.Dispose();
        (await replying.WaitAsync(Timeout)).ShouldBeFalse();
    }

    /// <summary>Otherwise a client that sends without a pause would keep that thread, and no other handshake would run.</summary>
    [Test]
    public async Task What_follows_a_handshake_does_not_run_on_the_thread_that_computed_it()
    {
        var turns = Channel.CreateUnbounded<TaskCompletionSource>();
        var answering = TlsLink.AnswerAsync(_called, [_key], Never, () =>
        {
            var turn = new TaskCompletionSource();
            turns.Writer.TryWrite(turn);
            return turn.Task;
        });
        var isOnPool = answering.ContinueWith(
            _ => Thread.CurrentThread.IsThreadPoolThread, Never, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        _ = isOnPool.ContinueWith(_ => turns.Writer.Complete(), TaskScheduler.Default);
        var calling = TlsLink.CallAsync(_caller, new Credentials(_key.Pin, default), Never);
        await foreach (var turn in turns.Reader.ReadAllAsync()) new Thread(turn.SetResult).Start();
        await Task.WhenAll(answering, calling).WaitAsync(Timeout);
        (await isOnPool).ShouldBeTrue();
    }

    [Test]
    public async Task A_handshake_that_waits_for_a_thread_can_be_cancelled()
    {
        using var timeout = new CancellationTokenSource();
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var answering = TlsLink.AnswerAsync(_called, [_key], timeout.Token, () =>
        {
            asked.SetResult();
            return new TaskCompletionSource().Task;
        });
        _ = TlsLink.CallAsync(_caller, new Credentials(_key.Pin, default), Never);
        await asked.Task.WaitAsync(Timeout);
        await timeout.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(answering.WaitAsync(Timeout));
    }

    [Test]
    public async Task Nothing_readable_is_on_the_wire()
    {
        var calling = TlsLink.CallAsync(_caller, new Credentials(_key.Pin, default), Never);
        var read = await _called.Input.ReadAsync().AsTask().WaitAsync(Timeout);
        read.Buffer.FirstSpan[..2].ToArray().ShouldBe([0x16, 0x03], "by this, a port tells TLS from everything else");
        _called.Input.AdvanceTo(read.Buffer.End);
        _called.Dispose();
        await Should.ThrowAsync<Exception>(calling.WaitAsync(Timeout));
    }

    [Test]
    public async Task What_only_begins_like_tls_is_refused()
    {
        var answering = TlsLink.AnswerAsync(_called, [_key], Never);
        (await _caller.SendAsync(new byte[] { 0x16, 3, 1, 0, 5, 0x68, 0x65, 0x6c, 0x6c, 0x6f })).ShouldBeTrue();
        await Should.ThrowAsync<AuthenticationException>(answering.WaitAsync(Timeout));
    }

    [Test]
    public async Task A_caller_leaves_when_the_key_is_another_one()
    {
        using var other = TlsKey.Draw();
        var answering = TlsLink.AnswerAsync(_called, [other], Never);
        await Should.ThrowAsync<AuthenticationException>(TlsLink.CallAsync(_caller, new Credentials(_key.Pin, default), Never).WaitAsync(Timeout));
        _caller.Dispose();
        (await HasEndedAsync(answering)).ShouldBeTrue();
    }

    [Test]
    public async Task Both_sides_notice_that_the_other_one_has_gone()
    {
        var (caller, called) = await HandshakeAsync();
        caller.Dispose();
        (await HasEndedAsync(Task.FromResult(called))).ShouldBeTrue();
        await Eventually.HoldsAsync(async () => !await called.SendAsync(new byte[100]), Timeout);
    }

    [Test]
    public async Task A_handshake_that_does_not_come_can_be_cancelled()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));
        await Should.ThrowAsync<OperationCanceledException>(TlsLink.AnswerAsync(_called, [_key], timeout.Token).WaitAsync(Timeout));
    }

    [Test]
    public void A_key_is_the_same_after_a_restart()
    {
        using var again = TlsKey.Of(_key.Secret());
        again.Pin.ShouldBe(_key.Pin);
        KeyPin.TryParse(_key.Pin.ToString(), out var pin).ShouldBeTrue();
        pin.ShouldBe(_key.Pin);
        foreach (var wrong in (string[])["", _key.Pin.ToString()[1..], _key.Pin + "A", "?" + _key.Pin.ToString()[1..]])
            KeyPin.TryParse(wrong, out _).ShouldBeFalse(wrong);
    }

    private static async Task ExchangeAsync(TlsLink from, TlsLink to, int seed)
    {
        var bytes = new byte[3 << 20];
        new Random(seed).NextBytes(bytes);
        var sending = Task.Run(async () =>
        {
            var random = new Random(seed);
            for (var sent = 0; sent < bytes.Length;)
            {
                var part = Math.Min(bytes.Length - sent, 1 << random.Next(20));
                (await from.SendAsync(bytes.AsMemory(sent, part))).ShouldBeTrue();
                sent += part;
            }
        });
        for (var received = 0; received < bytes.Length;)
        {
            var read = await to.Input.ReadAsync();
            read.Buffer.ToArray().AsSpan().SequenceEqual(bytes.AsSpan(received, (int)read.Buffer.Length)).ShouldBeTrue();
            received += (int)read.Buffer.Length;
            to.Input.AdvanceTo(read.Buffer.End);
        }

        await sending;
    }

    /// <summary>One side's half of the handshake may have ended before the other side refuses.</summary>
    private static async Task<bool> HasEndedAsync(Task<TlsLink> handshake)
    {
        try
        {
            return (await (await handshake.WaitAsync(Timeout)).Input.ReadAsync().AsTask().WaitAsync(Timeout)).IsCompleted;
        }
        catch (Exception why) when (why is IOException or AuthenticationException)
        {
            return true;
        }
    }

    private async Task<(TlsLink Caller, TlsLink Called)> HandshakeAsync()
    {
        var answering = TlsLink.AnswerAsync(_called, [_key], Never);
        var caller = await TlsLink.CallAsync(_caller, new Credentials(_key.Pin, default), Never).WaitAsync(Timeout);
        return (caller, await answering.WaitAsync(Timeout));
    }

    private ILink Serve(Socket socket) => isOnLoop ? _loops.Serve(socket) : new SocketLink(socket);
}
