using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class AnonymousAccessTests
{
    [TestCase("192.0.2.1", false, 403)]
    [TestCase("2001:db8::1", false, 403)]
    [TestCase("192.0.2.1", true, null)]
    [TestCase("127.0.0.1", false, null)]
    [TestCase("::1", false, null)]
    public async Task An_open_cluster_serves_other_hosts_only_if_it_may_be_open(string address, bool mayBeOpen, int? status)
    {
        var host = new StubHost().Open();
        using var limits = new ConnectionLimits(host, 40, new SystemClock(), NullLogger.Instance);
        using var connection = new Connection(IPAddress.Parse(address), limits);
        var features = new FeatureCollection();
        features.Set<IHttpRequestFeature>(new HttpRequestFeature { Protocol = "HTTP/2", Headers = { ["TE"] = "trailers" } });

        var refusal = await new AnonymousAccess(host, HostCheck.Default, mayBeOpen)
            .RefusalOfAsync(new HttpExchange(features), connection, new Principal(Identity.Anonymous, address), "/");

        (refusal?.Status).ShouldBe(status);
    }

    /// <summary>It has only an address, and no socket.</summary>
    private sealed class Connection(IPAddress remote, ConnectionLimits limits)
        : ClientConnection(new AcceptedConnection(null!, null!, new IPEndPoint(remote, 1), IsEncrypted: false, limits))
    {
        public override int Pending => 0;
    }
}
