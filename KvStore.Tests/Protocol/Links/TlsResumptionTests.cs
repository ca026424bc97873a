using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

internal sealed class TlsResumptionTests
{
    private static readonly TimeSpan s_deadline = TimeSpan.FromSeconds(20);

    private readonly List<ILink> _links = [];
    private EventLoops _loops = null!;
    private TlsKey _old = null!;
    private TlsKey _new = null!;

    /// <summary>The caller asks for the new key, and still accepts the old one.</summary>
    private Credentials Rotating => new(_new.Pin, default) { Older = new Credentials(_old.Pin, default) };

    [SetUp]
    public void Start() => (_loops, _old, _new) = (new EventLoops(1, e => throw e), TlsKey.Draw(), TlsKey.Draw());

    [TearDown]
    public void Stop()
    {
        _links.ForEach(link => link.Dispose());
        _links.Clear();
        _loops.Dispose();
        _old.Dispose();
        _new.Dispose();
    }

    [Test]
    public async Task A_second_connection_resumes_the_session_and_knows_its_key()
    {
        var (first, second) = (await ConnectAsync(Rotating, _old), await ConnectAsync(Rotating, _old));
        second.ServerBytes.ShouldBeLessThan(first.ServerBytes - 300, "the server sends no certificate");
        second.Key.ShouldBe(_old.Pin);
    }

    [Test]
    public async Task A_session_under_a_key_that_is_no_longer_pinned_is_refused()
    {
        await ConnectAsync(Rotating, _old);
        await Should.ThrowAsync<KeyMismatchException>(ConnectAsync(new Credentials(_new.Pin, default), _old));
    }

    [Test]
    public async Task A_server_that_has_changed_its_key_resumes_no_session_of_the_old_one()
    {
        await ConnectAsync(Rotating, _old);
        (await ConnectAsync(Rotating, _new)).Key.ShouldBe(_new.Pin);
    }

    /// <summary>The caller reads a byte, because the session tickets come before it.</summary>
    private async Task<(KeyPin Key, long ServerBytes)> ConnectAsync(Credentials credentials, TlsKey key)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var (callerWire, _) = await _loops.ConnectAsync(listener.LocalEndpoint, default);
        var calledWire = _loops.Serve(await listener.AcceptSocketAsync());
        _links.AddRange(callerWire, calledWire);
        var answering = TlsLink.AnswerAsync(
            calledWire, name => TlsKey.Choose([key], name), allowsTls12: true, takeTurn: null, default);
        var caller = await TlsLink.CallAsync(callerWire, credentials, default).WaitAsync(s_deadline);
        var called = await answering.WaitAsync(s_deadline);
        _links.AddRange(caller, called);
        (await called.SendAsync(new byte[1])).ShouldBeTrue();
        (await caller.Input.ReadAsync().AsTask().WaitAsync(s_deadline)).Buffer.Length.ShouldBe(1);
        return (caller.Key, calledWire.BytesSent);
    }
}
