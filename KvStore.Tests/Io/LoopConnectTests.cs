using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

internal sealed class LoopConnectTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private readonly EventLoops _loops = new(1, e => throw e);

    [OneTimeTearDown]
    public void Stop() => _loops.Dispose();

    [Test]
    public async Task It_connects_to_the_address_of_a_name_that_answers()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        var (link, remote) = await _loops.ConnectAsync(new DnsEndPoint("localhost", port), default);
        remote.ShouldBe(new IPEndPoint(IPAddress.Loopback, port));
        using var accepted = await listener.AcceptSocketAsync();
        (await link.SendAsync(new byte[] { 1, 2 })).ShouldBeTrue();
        var buffer = new byte[2];
        (await accepted.ReceiveAsync(buffer)).ShouldBe(2);
        accepted.Send([3]);
        (await link.Input.ReadAsync().AsTask().WaitAsync(Timeout)).Buffer.FirstSpan.ToArray().ShouldBe([3]);
        link.Dispose();
    }

    [Test]
    public async Task Connecting_to_a_closed_port_fails()
    {
        using var closed = new TcpListener(IPAddress.Loopback, 0);
        closed.Start();
        var to = closed.LocalEndpoint;
        closed.Stop();
        (await Should.ThrowAsync<IOException>(() => _loops.ConnectAsync(to, default))).Message.ShouldBe("Connection refused");
    }

    /// <summary>A listener whose queue is full answers nothing, like a host that is off.</summary>
    [Test]
    public async Task Giving_up_ends_the_attempt()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(0);
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        var open = new List<IDisposable>();
        await Should.ThrowAsync<OperationCanceledException>(async () =>
        {
            while (true) open.Add((await _loops.ConnectAsync(listener.LocalEndPoint!, timeout.Token)).Link);
        });
        open.ForEach(link => link.Dispose());
    }
}
