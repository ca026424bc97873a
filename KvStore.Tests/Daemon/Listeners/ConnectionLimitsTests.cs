using KvStore.Core.Io;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>The limits hold for a connection of any protocol: the one here has no socket and no frames.</summary>
internal sealed class ConnectionLimitsTests
{
    [Test]
    public void A_host_with_less_than_its_share_evicts_idle_clients_of_the_host_with_the_most()
    {
        var host = new StubHost();
        using var limits = new ConnectionLimits(host, maxConnections: 4, new SystemClock(), NullLogger.Instance);
        var clients = ((int[])[1, 0, 1, 0]).Select(pending => Connect(limits, host, pending)).ToList();
        limits.TryTakeSlot(1).ShouldBeFalse();
        (limits.TryTakeSlot(2), limits.TryTakeSlot(2), limits.TryTakeSlot(2)).ShouldBe((true, true, false));
        clients.Select(client => client.Evictions).ShouldBe([0, 1, 0, 1]);
        clients.ForEach(limits.Remove);
        (limits.Count, limits.TryTakeSlot(1)).ShouldBe((0, true));
    }

    [Test]
    public void A_connection_is_closed_when_its_token_is_revoked()
    {
        var host = new StubHost().Secure(new AccessToken("anybody", AccessRole.Read) { Hash = AccessToken.HashOf([]) });
        using var limits = new ConnectionLimits(host, maxConnections: 4, new SystemClock(), NullLogger.Instance);
        var client = Connect(limits, host, pending: 0);
        limits.UsesOf(host.Cluster!).ShouldBe([new TokenUse("anybody", 1, 0)]);
        host.Secure();
        Eventually.Holds(() => client.IsClosed, Eventually.Promptly);
    }

    private static Client Connect(ConnectionLimits limits, StubHost host, int pending)
    {
        var client = new Client(Login.Authenticate(host, "h", default, key: null, NullLogger.Instance, out _)!, pending);
        limits.TryTakeSlot(client.Host).ShouldBeTrue();
        limits.Add(client);
        return client;
    }

    private sealed class Client(Login login, int pending) : IClientConnection
    {
        public ulong Host => 1;

        public Login Login => login;

        public int Pending => pending;

        public long SilentMs => 0;

        public int Evictions { get; private set; }

        public bool IsClosed { get; private set; }

        public void Tick()
        {
        }

        public Task DrainAsync() => Task.CompletedTask;

        public Task EvictAsync() => Task.FromResult(++Evictions);

        public void Close() => IsClosed = true;
    }
}
