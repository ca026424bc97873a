using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class SeedHandshakeTests
{
    [Test]
    public async Task A_joining_node_may_apply_although_the_seed_forms_its_cluster_during_the_call()
    {
        var (host, clock, log) = (new StubHost(), new SystemClock(), NullLogger.Instance);
        var address = new IPEndPoint(IPAddress.Loopback, KvdBinary.FreePort());
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        using (var loops = new EventLoops(1, e => throw e))
        using (var limits = new ConnectionLimits(host, maxConnections: 1, clock, log))
        using (new Listener(address, $"{directory}/s", host, limits, clock, new ThreadPoolScheduler(e => throw e), loops, log))
        {
            var (connection, _) = await Dialler.DialAsync(
                $"{address}", new Hello { Name = "test", Incarnation = 7 }, TimeSpan.FromMinutes(1), default,
                credentials: new Credentials(host.Keys[0].Pin, default));
            using var owned = connection;

            host.Secure();
            connection.TrySend((FrameType)PeerFrame.JoinApplication, 1, []);

            await Eventually.HoldsAsync(() => !host.Requests.IsEmpty, Eventually.Promptly);
            host.Requests.Single().Context.Principal!.Identity.ShouldBe(Identity.Joining);
        }

        directory.Delete(recursive: true);
    }
}
