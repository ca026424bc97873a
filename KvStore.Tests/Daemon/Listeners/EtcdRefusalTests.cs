using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Etcd;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>The etcd listener in front of a primary that refuses the first put.</summary>
internal sealed class EtcdRefusalTests
{
    [TestCase(5, true)]
    [TestCase(6, false)]
    public async Task The_listener_repeats_a_refused_put_only_during_an_upgrade(byte level, bool isRepeated)
    {
        var (clock, log, port, puts) = (new SystemClock(), NullLogger.Instance, KvdBinary.FreePort(), 0);
        var secret = new byte[AccessToken.SecretBytes];
        var host = new StubHost().Secure(new AccessToken("shop", AccessRole.Write) { Hash = AccessToken.HashOf(secret) });
        host.SetLevel(FeatureLevel.Of(level));
        host.Serve = (_, body, context) =>
        {
            if (EtcdCall.Parser.ParseFrom(body).Enable is null && ++puts == 1)
                context.Reply(ErrorReply.Refusal(KvError.Overloaded, "queued", isWrite: true));
            else context.Reply(FrameType.EtcdWriteReply, [0]);
        };
        using var loops = new EventLoops(1, Fail);
        using var limits = new ConnectionLimits(host, 40, clock, log);
        using var backend = new EtcdBackend(host, clock, log);
        var handler = new EtcdHandler(backend, new AnonymousAccess(host, HostCheck.Default, mayBeOpen: false), log);
        var service = new HttpService(
            EtcdConnection.Limit, accepted => new EtcdConnection(accepted), handler.RespondAsync, HasHttp2: true);
        using var acceptor = new HttpAcceptor(
            new IPEndPoint(IPAddress.Loopback, port), service, () => throw new NotSupportedException(), limits,
            new ThreadPoolScheduler(Fail), loops, log);
        await backend.Started;
        using var etcd = new EtcdClient($"http://127.0.0.1:{port}");
        await etcd.LogInAsync("shop", Convert.ToHexString(secret));

        var succeeds = await EtcdClient.SucceedsAsync(etcd.SendAsync(EtcdClient.Put("k")));

        (succeeds, puts).ShouldBe((isRepeated, isRepeated ? 2 : 1));

        static void Fail(Exception cause) => Environment.FailFast(cause.ToString());
    }
}
