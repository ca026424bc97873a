using System.Collections.Concurrent;
using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Etcd;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Etcd;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>The etcd listener with the tokens shop and blog. The test answers its writes, and moves its clock.</summary>
internal sealed class StubEtcdListener : IClock, IDisposable
{
    private readonly EventLoops _loops = new(1, Fail);
    private readonly ConnectionLimits _limits;
    private readonly EtcdBackend _backend;
    private readonly HttpAcceptor _acceptor;
    private long _nowNs;

    public StubEtcdListener()
    {
        var log = NullLogger.Instance;
        Host.Secure(TokenOf("shop"), TokenOf("blog"));
        Host.Serve = (_, body, context) =>
        {
            if (EtcdCall.Parser.ParseFrom(body).Enable is null) Writes.Enqueue(context);
            else context.Reply(FrameType.EtcdWriteReply, [0]);
        };
        _limits = new ConnectionLimits(Host, 40, new SystemClock(), log);
        _backend = new EtcdBackend(Host, this, log);
        var handler = new EtcdHandler(_backend, new AnonymousAccess(Host, HostCheck.Default, mayBeOpen: false), log);
        var service = new HttpService(EtcdConnection.Limit, handler.Connect, handler.RespondAsync, HasHttp2: true);
        _acceptor = new HttpAcceptor(
            new IPEndPoint(IPAddress.Loopback, Port), service, () => throw new NotSupportedException(), _limits,
            new ThreadPoolScheduler(Fail), _loops, log);
    }

    public StubHost Host { get; } = new();

    public ListenerAdmission Admission => _backend.Admission;

    public int Port { get; } = KvdBinary.FreePort();

    /// <summary>The writes that have reached the node, and have no answer.</summary>
    public ConcurrentQueue<RequestContext> Writes { get; } = new();

    public long BootTimeNs => Volatile.Read(ref _nowNs);

    public long WallMs => BootTimeNs / 1_000_000;

    public void Skip(long ns) => Interlocked.Add(ref _nowNs, ns);

    public RequestContext NextWrite()
    {
        Eventually.Holds(() => Writes.Count, count => count > 0);
        return Writes.TryDequeue(out var write) ? write : throw new InvalidOperationException();
    }

    public async Task<EtcdClient> LogInAsync(string token)
    {
        await _backend.Started;
        var etcd = new EtcdClient($"http://127.0.0.1:{Port}");
        await etcd.LogInAsync(token, Convert.ToHexString(SecretOf(token)));
        return etcd;
    }

    public void Dispose()
    {
        _acceptor.Dispose();
        _backend.Dispose();
        _limits.Dispose();
        _loops.Dispose();
    }

    private static byte[] SecretOf(string token) => [.. Enumerable.Repeat((byte)token[0], AccessToken.SecretBytes)];

    private static AccessToken TokenOf(string name) =>
        new(name, AccessRole.Write) { Hash = AccessToken.HashOf(SecretOf(name)) };

    private static void Fail(Exception cause) => Environment.FailFast(cause.ToString());
}
