using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class BusySignalTests
{
    [Test]
    public async Task A_client_learns_that_a_busy_node_has_refused_it([Values] bool usesTls, [Values] bool ownThreads)
    {
        var (host, clock, log) = (new StubHost(), new ManualClock(), NullLogger.Instance);
        var address = new IPEndPoint(IPAddress.Loopback, KvdBinary.FreePort());
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        var scheduler = new ThreadPoolScheduler(e => throw e);
        using (var loops = new EventLoops(1, e => throw e))
        using (var limits = new ConnectionLimits(host, maxConnections: 1, clock, log))
        using (new Listener(address, $"{directory}/s", host, limits, clock, scheduler, loops, log))
        {
            for (var i = 0; i < PendingHandshakes<Stream>.MaxOfHost; i++)
                limits.Handshakes.Begin(new MemoryStream(), address);
            var call = new Dialler.Call(
                new Hello { Name = "test" }, TimeSpan.FromMinutes(1),
                (to, cancellation) => Dialler.ConnectAsync(to, ownThreads, cancellation),
                usesTls ? new Credentials(host.Keys[0].Pin, default) : null);

            // The close is a reset if the client's first bytes have arrived before it.
            for (var i = 0; i < 50; i++)
            {
                var failure = await Should.ThrowAsync<KvException>(
                    Dialler.DialAsync($"{address}", call, DnsCache.Shared, default));
                (failure.Code, failure.IsNodeBusy).ShouldBe((KvError.Unreachable, true), failure.Message);
            }
        }

        directory.Delete(recursive: true);
    }
}
