using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>The clients of one host have as many pending handshakes as a node allows.</summary>
internal sealed class BusyListenerTests
{
    private static readonly Hello s_hello = new() { Name = "test", Incarnation = 7 };
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    [Test]
    public Task A_client_learns_that_the_node_is_busy([Values] bool usesTls, [Values] bool ownThreads) =>
        WithBusyListenerAsync(usesTls, async (address, credentials, _) =>
        {
            // The close is a reset if the client's first bytes have arrived before it.
            for (var i = 0; i < 50; i++)
            {
                var failure = await Should.ThrowAsync<KvException>(Dialler.DialAsync(
                    address, s_hello, s_patience, default,
                    (to, cancellation) => Dialler.ConnectAsync(to, ownThreads, cancellation), credentials));
                (failure.Code, failure.IsNodeBusy).ShouldBe((KvError.Unreachable, true), failure.Message);
            }
        });

    [Test]
    public Task The_node_on_that_host_still_probes_and_connects([Values] bool usesTls) =>
        WithBusyListenerAsync(usesTls, async (address, credentials, loops) =>
        {
            var transport = new SocketMemberTransport();
            var probed = await transport.ProbeAsync(address, s_hello, s_patience, credentials, default);
            var (connection, ack) = await Dialler.DialAsync(
                address, s_hello, s_patience, default,
                async (to, cancellation) => await loops.ConnectAsync(to, cancellation), credentials);
            connection.Dispose();
            ack.ClusterId.ShouldBe(probed.ClusterId);
        });

    private static async Task WithBusyListenerAsync(bool usesTls, Func<string, Credentials?, EventLoops, Task> test)
    {
        var (host, clock, log) = (new StubHost(), new ManualClock(), NullLogger.Instance);
        var address = new IPEndPoint(IPAddress.Loopback, KvdBinary.FreePort());
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        var scheduler = new ThreadPoolScheduler(e => throw e);
        using (var loops = new EventLoops(1, e => throw e))
        using (var limits = new ConnectionLimits(host, maxConnections: 2, clock, log))
        using (new Listener(address, $"{directory}/s", host, limits, clock, scheduler, loops, log))
        {
            var client = AddressOfClient();
            for (var i = 0; i < PendingHandshakes<Stream>.MaxOfHost; i++)
                limits.Handshakes.Begin(new MemoryStream(), client);
            await test($"{address}", usesTls ? new Credentials(host.Keys[0].Pin, default) : null, loops);
        }

        directory.Delete(recursive: true);
    }

    private static IPEndPoint AddressOfClient()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        client.Connect(listener.LocalEndpoint);
        return (IPEndPoint)client.LocalEndPoint!;
    }
}
