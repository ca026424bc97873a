using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Listeners.Native;
using KvStore.Daemon.Membership;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>
/// One node in this process: its data directory, its ports, and what it is in its cluster (<see cref="KvStore.Daemon.Membership.Lifecycle.NodeLifecycle"/>).
/// `kvd run` has one, `kvd dev` several.
/// </summary>
internal sealed class NodeHost : IDisposable
{
    private static readonly TimeSpan HandOverTimeout = TimeSpan.FromSeconds(5);

    /// <summary>For requests that were taken; then they are answered without a verdict.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>For clients to close their connections.</summary>
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(1);

    private const long LiveWithinNs = 10_000_000_000;

    private readonly KvdConfig _config;
    private readonly ILogger _log;
    private readonly Action<Exception> _fatal;
    private readonly IClock _clock = new SystemClock();
    private readonly IDisposable _lock;
    private readonly EventLoops _loops;
    private readonly NodeMetrics _metrics = new(BuildInfo.Version);
    private readonly long _startedMs = Environment.TickCount64;
    private readonly MembershipHandler _membershipHandler;
    private readonly AddressMonitor _addressMonitor;
    private readonly KeyCheck _keyCheck;
    private readonly Lazy<TlsKey> _keyOfNobody = new(TlsKey.Draw);
    private readonly Timer _glances;

    /// <summary>Held while the ports are opened, and from the moment when the process ends before it is ready.</summary>
    private readonly Lock _opening = new();
    private Listener? _listener;
    private HttpEndpoint? _http;
    private long _accessRefusals;
    private long _framesReceived;
    private long _framesSent;
    private bool _disposed;
    private volatile bool _draining;
    private volatile bool _starting = true;

    /// <summary>Takes the data directory. Nothing listens yet.</summary>
    /// <exception cref="DiskException">The directory cannot be used, or another process uses it.</exception>
    /// <exception cref="NewerReleaseException">The cluster needs a newer release.</exception>
    public NodeHost(KvdConfig config, NodeOptions options, ILogger log, Action<Exception> fatal)
    {
        _config = config;
        _log = new CountedLog(log, _clock);
        _fatal = fatal;
        options = DescriptorLimit.FitRetention(options, _log);

        // A start or a stop without descriptors fails at once, because an operator or systemd waits for it.
        var files = new OsFileSystem(failure => !_starting && !_draining && !Volatile.Read(ref _disposed) && DescriptorLimit.Wait(failure, _log));
        files.CreateDirectory(config.DataDirectory);
        _lock = files.Lock(Path.Combine(config.DataDirectory, NodeLock.FileName));
        _ = ClusterFile.Read(files, config.DataDirectory); // Before anything is changed: the cluster may need a newer release.
        StartReserve.Release(files, config.DataDirectory);
        _loops = new EventLoops(options.Shards, fatal);
        Lifecycle = new NodeLifecycle(config, options, files, _clock, _loops, new MetricsObserver(_metrics), _log, fatal);
        _membershipHandler = new MembershipHandler(Lifecycle, files, config, _clock, _log);
        _addressMonitor = new AddressMonitor(Lifecycle, files, config, _log);
        _keyCheck = new KeyCheck(Lifecycle, _log);
        LastHour = new LastHour(_clock);
        _glances = new Timer(_ => LastHour.Note(Node?.Health), null, LatencyWindow.SliceTime, LatencyWindow.SliceTime);
    }

    public NodeLifecycle Lifecycle { get; }

    public string Name => _config.NodeName;

    public LastHour LastHour { get; }

    /// <summary>
    /// By which callers know this node. One of an open cluster speaks TLS, too, because the caller may know that it is secured by now. An empty one does, so
    /// that a member sees that this is none.
    /// </summary>
    public IReadOnlyList<TlsKey> Keys => Lifecycle.Cluster?.Keys ?? [_membershipHandler.BootstrapKey ?? _keyOfNobody.Value];

    /// <inheritdoc cref="NodeLifecycle.Node"/>
    public KvNode? Node => Lifecycle.Node;

    /// <summary>Member of a cluster, and its store is not open yet: at the start of the process, and when the cluster has just been formed.</summary>
    public bool IsStarting => _starting || (Lifecycle.Cluster is not null && Node is null && Lifecycle.QuarantineReason.Length == 0);

    /// <summary>What clients and peers hear while there is no <see cref="Node"/>.</summary>
    public (KvError Code, string Message) WhyNot =>
        Lifecycle.OwnQuarantineReason is { Length: > 0 } reason ? (KvError.Unavailable, $"{_config.NodeName} stands still: {reason}")
        : Lifecycle.Cluster is not null ? (KvError.Starting, NodeLifecycle.Starting) : (KvError.NotInitialized, _membershipHandler.Progress);

    /// <summary>The event loops have made progress within ten seconds, or there is nothing yet that could.</summary>
    public bool IsLive => _starting || Node is not { } node || node.IsLive(LiveWithinNs);

    /// <summary>Opens the ports, then the store if this node is a member of a cluster: whoever asks meanwhile hears that it is starting. Ready when it returns.</summary>
    public void Start()
    {
        var connections = DescriptorLimit.Connections(_config.MaxConnections, _log);
        _http = Binding.Listen(_config.Http, _config.HttpOn, Settings.Http, address =>
            HttpEndpoint.Start(address, HttpRoutes.Of(this, _metrics), _log, hosts: HttpRoutes.HostsOf(this, _config)));
        _metrics.ReadSamplesFrom(() => MetricsSource.Of(this, _clock) with { NewestSnapshot = SnapshotDirectory.Newest(_config.SnapshotDirectory, DateTime.UtcNow) });

        // As soon as the data port is open this node may become a member; that is then not this method's work.
        var isMember = Lifecycle.TryTakePlace();
        if (isMember && !Lifecycle.Cluster!.Topology.IsSecured && !_config.MayBeOpen)
            throw new KvdStartException($"this cluster is open: at {_config.Listen}, everybody who reaches this host may read and write. If only this host should, set network.listen = 127.0.0.1:{_config.Listen.Port}. Else accept it with network.insecure = true");
        _membershipHandler.Start();
        lock (_opening)
        {
            _listener = Binding.Listen(_config.Listen, _config.ListenOn, Settings.Listen, address => new Listener(address, _config.LocalSocket, this, _clock, new ThreadPoolScheduler(_fatal), _loops, _log, connections));
        }

        if (isMember) Lifecycle.Open();
        _starting = false;
        _ = _addressMonitor.WatchAsync(_fatal);
        _ = _keyCheck.RunAsync();
        if (isMember) Lifecycle.Begin();
        else _log.LogInformation("no cluster yet: 'sudo kvctl cluster init' on this host founds one, 'sudo kvctl cluster join' joins one. If this host was a member, check that its disk is mounted. If the data is lost, type 'sudo kvctl cluster replace {Name}' on another member first", _config.NodeName);
        _log.LogInformation("node {Name} listens on {Listen} and {Socket}, HTTP on {Http}", _config.NodeName, _config.Listen, _config.LocalSocket, _config.Http);
    }

    /// <summary>
    /// Ends the process with status 0 while <see cref="Start"/> runs on another thread. The log may be long, and replaying it changes nothing that the next
    /// start needs.
    /// </summary>
    public void EndWhileStarting()
    {
        _log.LogInformation("SIGTERM: stopped before it was ready");

        // Otherwise the other thread could make the socket after its file was deleted.
        lock (_opening)
        {
            LocalSocket.Delete(_config.LocalSocket);
            Environment.Exit(0);
        }
    }

    /// <summary>A request of a client. Any thread; never blocks.</summary>
    public void Handle(in RequestFrame request)
    {
        if (request.Type == FrameType.ChangeTopology && ChangeRequest.IsForMembers(request.Body))
            request.Context.Reply(ErrorReply.Refusal(KvError.Unauthorized, "only members ask for this change", isWrite: true));
        else if (request.Type == FrameType.Status) ReplyStatus(request);
        else if (request.Type == FrameType.Tokens && Lifecycle.Cluster is { } cluster) ReplyTokens(request, cluster);
        else if (request.Type == FrameType.Topology && request.Body.IsEmpty && Lifecycle.QuarantineReason.Length > 0) ReplyTopology(request);
        else if (MembershipHandler.Takes(request.Type)) _membershipHandler.Handle(request);
        else if (Node is { } node) request.SubmitTo(node.Coordinator);
        else Refuse(request);
    }

    /// <summary>There is no room for a request, or for a connection (id 0). The operator hears of it, too.</summary>
    /// <param name="reason">See <see cref="Coordinator.NoteOverload"/>.</param>
    public void RefuseAsOverloaded(FrameConnection connection, ulong requestId, string reason, bool isWrite = false)
    {
        Node?.Coordinator.NoteOverload(reason);
        ServerReplies.SendError(connection, requestId, KvError.Overloaded, reason, isWrite);
    }

    /// <summary>A client has asked for what it may not do. The log says that once a minute.</summary>
    public void NoteRefusal(string remote, string reason)
    {
        Interlocked.Increment(ref _accessRefusals);
        _log.LogWarning("refused {Remote}: {Reason}", remote, reason);
    }

    public long AccessRefusals => Volatile.Read(ref _accessRefusals);

    public void CountFrameReceived() => Interlocked.Increment(ref _framesReceived);

    public void CountFrameSent() => Interlocked.Increment(ref _framesSent);

    public long FramesReceived => Volatile.Read(ref _framesReceived);

    public long FramesSent => Volatile.Read(ref _framesSent);

    public int Connections => _listener?.Connections ?? 0;

    public bool IsDraining => _draining;

    /// <summary>
    /// Hands the primaries over, as far as others can take them; answers every request and says goodbye to clients and peers; then stops
    /// everything and flushes.
    /// </summary>
    public void Stop()
    {
        _draining = true;
        if (Node is { } node)
        {
            var deadline = Environment.TickCount64 + (long)HandOverTimeout.TotalMilliseconds;
            using var pause = new ManualResetEventSlim();
            while (node.HandOver() && Environment.TickCount64 < deadline) pause.Wait(TimeSpan.FromMilliseconds(50));
            _log.LogInformation("{Count} primaries left after handing over", node.PrimaryCount);
            node.Leave();
        }

        var answered = _listener!.LeaveAsync();
        if (!answered.Wait(AnswerTimeout)) _log.LogInformation("some requests have had no verdict within {Patience} s", AnswerTimeout.TotalSeconds);
        Node?.Stop();
        Lifecycle.Links?.SayGoodbye();
        SpinWait.SpinUntil(() => answered.IsCompleted && _listener.Connections == 0, GoodbyeTimeout);
        Dispose();
    }

    public void Dispose()
    {
        if (_disposed) return;
        _disposed = true;
        Lifecycle.StopRejoin();
        _membershipHandler.Dispose();
        _addressMonitor.Dispose();
        _keyCheck.Dispose();
        _listener?.Dispose();
        Lifecycle.Dispose();
        _loops.Dispose();
        _http?.DisposeAsync().AsTask().GetAwaiter().GetResult();
        _glances.Dispose();
        _metrics.Dispose();
        _lock.Dispose();
    }

    /// <summary>The cluster logs how data moves. Who may read it is nobody else's news.</summary>
    public void NoteChange(string remote, ReadOnlySpan<byte> body)
    {
        try
        {
            // These are no warnings, because equal warnings stand in the log only once a minute.
            if (ChangeRequest.Decode(body) is ChangeRequest.Admit { Token: var token }) _log.LogInformation("{Remote} asks to create or change the token {Token}", remote, token.Name);
            else if (ChangeRequest.Decode(body) is ChangeRequest.Revoke { Token: var name }) _log.LogInformation("{Remote} asks to revoke the token {Token}", remote, name);
        }
        catch (WireException)
        {
            // It is refused.
        }
    }

    private void ReplyStatus(in RequestFrame request)
    {
        if (request.Body.Length > 0)
        {
            request.Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, "this node knows of no fields of a Status", isWrite: false));
            return;
        }

        // It looks at all partitions, and many wait for this thread.
        var context = request.Context;
        _ = Task.Run(() =>
        {
            try
            {
                context.Reply(FrameType.StatusReply, HostStatus.Host(this, _config, Environment.TickCount64 - _startedMs).Encode);
            }
            catch (Exception e)
            {
                // The node may just be closing.
                context.Reply(ErrorReply.Refusal(KvError.Internal, e.Message, isWrite: false));
            }
        });
    }

    private void ReplyTokens(in RequestFrame request, ClusterFile cluster)
    {
        if (request.Body.Length > 0)
        {
            request.Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, "this node knows of no fields of a request for tokens", isWrite: false));
            return;
        }

        var reply = new TokensReply(cluster.Topology.IsSecured, cluster.Topology.Tokens ?? []) { IsChangingKey = cluster.Secrets.Length > 1, Uses = _listener!.UsesOf(cluster) };
        request.Context.Reply(FrameType.TokensReply, reply.Encode);
    }

    /// <summary>Whoever asks a node that stands still finds the others, and hears how the cluster is.</summary>
    private void ReplyTopology(in RequestFrame request)
    {
        var reply = DescribeTopology.Of(Lifecycle.Cluster!.Topology, _ => default, member => member == Lifecycle.Self ? Liveness.Down : Liveness.Unknown);
        request.Context.Reply(FrameType.TopologyReply, reply.Encode);
    }

    private void Refuse(in RequestFrame request)
    {
        var (code, message) = WhyNot;
        var refusal = ErrorReply.Refusal(code, message, request.Type.HasEffect());
        request.Context.Reply(code == KvError.NotInitialized ? refusal with { Advice = _membershipHandler.Advice } : refusal);
    }
}
