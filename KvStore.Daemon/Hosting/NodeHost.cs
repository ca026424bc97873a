using System.Diagnostics;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Api;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Audit;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Membership;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>
/// One node in this process: its data directory, its listeners, and its membership (<see cref="NodeLifecycle"/>). `kvd run` has one, `kvd dev` several.
/// </summary>
internal sealed class NodeHost : IListenerHost, IDisposable
{
    private static readonly TimeSpan HandOverTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long a stopping node waits for requests in flight. Then it answers them without a verdict.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>How long a stopping node waits for its clients to disconnect.</summary>
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(1);

    private const long LiveWithinNs = 10_000_000_000;

    /// <summary>For so long after a start, a silent member may only be waiting to redial this node.</summary>
    private const long ReconnectMs = 5_000;

    /// <summary>Returning clients defer failback for at most so long after a start. A flood may never end.</summary>
    private const long MaxFailbackDelayMs = 120_000;

    private readonly TurnWrites _turns = new();
    private readonly KvdConfig _config;
    private readonly ILogger _log;
    private readonly Action<Exception> _fatal;
    private readonly IClock _clock = new SystemClock();
    private readonly IDisposable _lock;
    private readonly EventLoops _loops;
    private readonly NodeMetrics _metrics = new(BuildInfo.Version);
    private readonly long _startedMs = Environment.TickCount64;
    private readonly TraceExport? _traces;
    private readonly AuditWriter? _auditWriter;
    private readonly Timer _secondTimer;
    private readonly NodeRunner _runner;
    private readonly MembershipHandler _membershipHandler;
    private readonly AddressMonitor _addressMonitor;
    private readonly SilentMemberCheck _silentMemberCheck;
    private readonly ClusterTimeCache _time;
    private readonly Lazy<TlsKey> _keyWithoutCluster = new(TlsKey.Draw);

    /// <summary>This lock is held while the ports are opened, and from the moment when the process exits before it is ready.</summary>
    private readonly Lock _opening = new();
    private ConnectionLimits? _limits;
    private Listener? _listener;
    private HttpEndpoint? _http;
    private HttpListeners? _listeners;
    private DataPortApi? _dataPortApi;
    private long _readyMs;
    private long _framesReceived;
    private long _framesSent;
    private bool _disposed;
    private volatile bool _draining;
    private volatile bool _starting = true;

    /// <summary>Locks the data directory. Nothing listens yet.</summary>
    /// <exception cref="DiskException">The directory cannot be used, or another process uses it.</exception>
    /// <exception cref="NewerReleaseException">The cluster needs a newer release.</exception>
    public NodeHost(KvdConfig config, NodeOptions options, ILogger log, Action<Exception> fatal,
        bool logsToJournal = false)
    {
        _config = config;
        _log = new CountedLog(log, _clock);
        _fatal = fatal;
        _time = new ClusterTimeCache(_clock, () => Node?.Coordinator.TimeMs ?? 0);
        options = DescriptorLimit.FitRetention(options, _log);

        // A start or a stop without descriptors fails at once, because an operator or systemd waits for it.
        var files = new OsFileSystem(failure => !_starting && !_draining && !Volatile.Read(ref _disposed) && DescriptorLimit.Wait(failure, _log));
        files.CreateDirectory(config.DataDirectory);
        _lock = files.Lock(Path.Combine(config.DataDirectory, NodeLock.FileName));
        _ = ClusterFile.Read(files, config.DataDirectory); // Before anything is changed: the cluster may need a newer release.
        StartReserve.Release(files, config.DataDirectory);
        _loops = new EventLoops(options.Shards, fatal);
        var platform = new OsPlatform(config, files, _clock, fatal);
        Activity = new ClientActivity(_clock);
        var audited = new AuditedPrefixes(config.Audit.Prefixes);
        _auditWriter = audited.IsEmpty ? null : new AuditWriter(Console.Error, logsToJournal);
        Audit = new AuditLog(audited, config.NodeName, _clock, line => _auditWriter!.TryWrite(line));
        _traces = config.OtlpEndpoint is { } collector ? new TraceExport(collector, config.NodeName, _clock, _log) : null;
        _runner = new NodeRunner(config.DataDirectory, options, platform, _loops, new MetricsObserver(_metrics, Activity.Sampler, _traces), _log);
        Lifecycle = new NodeLifecycle(config, options, platform, _runner, _log);
        _membershipHandler = new MembershipHandler(Lifecycle, platform, config, _log);
        _addressMonitor = new AddressMonitor(Lifecycle, files, config, _log);
        _silentMemberCheck = new SilentMemberCheck(Lifecycle, platform, _log);
        var scan = config.SnapshotDirectory is { } snapshots ? new BackupScan(snapshots) : null;
        Backups = new BackupMonitor(config.SnapshotDirectory ?? "", () => ScanBackups(scan), TimeProvider.System);
        RecentTokens = new RecentTokens(_clock);
        Overview = new OverviewSource(config, () => Node, _metrics, Backups, RecentTokens, _clock);
        _secondTimer = WholeSeconds.Every(Tick);
    }

    public NodeLifecycle Lifecycle { get; }

    /// <inheritdoc cref="PreferredAddresses.Hosts"/>
    internal IEnumerable<string> PreferredHosts => _addressMonitor.Preferred.Hosts;

    public string Name => _config.NodeName;

    public OverviewSource Overview { get; }

    public BackupMonitor Backups { get; }

    public ClientActivity Activity { get; }

    public AuditLog Audit { get; }

    public long AuditDropped => Audit.Dropped + (_auditWriter?.Failures ?? 0);

    /// <summary>
    /// A node of an open cluster answers TLS, too, because the caller may know that the cluster is secured by now. An empty node answers with a random key, so
    /// that a member sees that it is not one of them.
    /// </summary>
    public IReadOnlyList<TlsKey> Keys => Lifecycle.Cluster?.Keys ?? [_membershipHandler.BootstrapKey ?? _keyWithoutCluster.Value];

    public ClusterFile? Cluster => Lifecycle.Cluster;

    public NodeId Self => Lifecycle.Self;

    public ulong TopologyVersion => Lifecycle.TopologyVersion;

    public ulong TimeMs => _time.NowMs;

    public ulong TokenTimeMs => TokenTime.Of(Node?.Coordinator.ThisNode.Clock is { OffsetMs: not null } clock ? clock.WallMs : null, TimeMs);

    public RecentTokens RecentTokens { get; }

    public ExpiryMonitor Expiries { get; } = new();

    public PeerLinks? Links => Lifecycle.AwaitsAdmission ? null : _runner.Links;

    /// <inheritdoc cref="NodeRunner.FormerTotals"/>
    public NodeTotals FormerTotals => _runner.FormerTotals;

    /// <inheritdoc cref="NodeLifecycle.Node"/>
    public KvNode? Node => Lifecycle.Node;

    /// <summary>Whether the store of a member is not open yet: at the start of the process, and right after a bootstrap or join.</summary>
    public bool IsStarting => _starting || (Lifecycle.Cluster is not null && Node is null && Lifecycle.QuarantineReason.Length == 0);

    public (KvError Code, string Message) WhyNot =>
        Lifecycle.OwnQuarantineReason is { Length: > 0 } reason ? (KvError.Unavailable, $"{_config.NodeName} is quarantined: {reason}")
        : Lifecycle.Cluster is not null ? (KvError.Starting, NodeLifecycle.Starting) : (KvError.NotInitialized, _membershipHandler.Progress);

    /// <summary>Whether the event loops have made progress within ten seconds. It is also true while the store is closed.</summary>
    public bool IsLive => _starting || Node is not { } node || node.IsLive(LiveWithinNs);

    /// <summary>
    /// Opens the ports, then the store if this node is a member of a cluster. Clients get the error <c>starting</c> meanwhile. The node is ready when this
    /// returns.
    /// </summary>
    public void Start()
    {
        var connections = DescriptorLimit.Connections(_config.MaxConnections, _log);
        var openPages = HttpRoutes.Of(this, _metrics, namesTokens: false);
        _http = Binding.Listen(_config.Http, _config.HttpOn, Settings.Http, address =>
            HttpEndpoint.Start(address, openPages, _log, hosts: HttpRoutes.HostsOf(this, _config)));
        _metrics.ReadSamplesFrom(() => MetricsSource.Of(this, _clock));

        // A bootstrap or join may make this node a member as soon as the data port is open. That code then opens the store itself.
        var isMember = Lifecycle.TryFindSelf();
        var isOpen = isMember && !Lifecycle.Cluster!.Topology.IsSecured;
        if (isOpen && !_config.MayBeOpen) throw Exposed(Settings.Listen, _config.Listen);
        if (isOpen && !_config.ApiMayBeOpen) throw Exposed(Settings.Api, _config.Api!.Value);
        if (isOpen && !_config.EtcdMayBeOpen) throw Exposed(Settings.Etcd, _config.Etcd!.Value);
        _membershipHandler.Start();
        lock (_opening)
        {
            _limits = new ConnectionLimits(this, connections, _clock, _log) { AllowsTls12 = _config.AllowsTls12 };
            _dataPortApi = new DataPortApi(this, _limits, _clock, new ThreadPoolScheduler(_fatal), _log);
            _listener = Binding.Listen(_config.Listen, _config.ListenOn, Settings.Listen, address =>
                new Listener(address, _config.LocalSocket, this, _limits, _clock, new ThreadPoolScheduler(_fatal), _loops, _log, _dataPortApi));
            _listeners = new HttpListeners(
                this, _config, HttpRoutes.Of(this, _metrics, namesTokens: true), _limits, _clock,
                new ThreadPoolScheduler(_fatal), _loops, _log);
        }

        if (isMember)
        {
            var cluster = Lifecycle.Cluster!;
            DuplicateNodeCheck.RequireNoOriginalAsync(cluster.Topology.Find(Lifecycle.Self)!, cluster, Lifecycle.Identity).GetAwaiter().GetResult();
            Lifecycle.Open();
        }

        _readyMs = Environment.TickCount64;
        _starting = false;
        _membershipHandler.OnListening();
        _ = _addressMonitor.WatchAsync(_fatal);
        _ = _silentMemberCheck.RunAsync();
        if (isMember) Lifecycle.Begin();
        else if (_config.Cluster is { Members: var members }) _log.LogInformation("no cluster yet: looking for {Members}", string.Join(", ", members));
        else
        {
            _log.LogInformation(
                "no cluster yet: 'sudo kvctl cluster init' on this host bootstraps one, 'sudo kvctl cluster join' joins one. If this host was a member, "
                + "check that its disk is mounted. If the data is lost, type 'sudo kvctl cluster replace {Name}' on another member first",
                _config.NodeName);
        }

        _log.LogInformation("node {Name} listens on {Listen} and {Socket}, HTTP on {Http}", Name, _config.Listen, _config.LocalSocket, _config.Http);
        if (_config.Api is { } api) _log.LogInformation("the HTTP API listens on {Api}", api);
        if (_config.Etcd is { } etcd) _log.LogInformation("the etcd listener listens on {Etcd}", etcd);
    }

    /// <summary>
    /// Exits with status 0 while <see cref="Start"/> runs on another thread. The WAL may be long, and replaying it changes nothing that the next start needs.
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

    public HelloAck Introduce() => new()
    {
        Node = Lifecycle.Self.Value,
        ClusterId = Lifecycle.ClusterId,
        Incarnation = Lifecycle.Identity.Incarnation,
        BootId = Lifecycle.Identity.Boot,
        TopologyVersion = TopologyVersion,
        BuildVersion = BuildInfo.Version,
        Features = Features.AcceptsLz4 | Features.KnowsIds,
        TimeMs = Node?.TimeMs ?? 0,
    };

    public void Handle(in RequestFrame request)
    {
        var principal = request.Context.Principal;
        if (principal?.Author is { } client) Activity.OnRequest(client, request.Type, request.Body);
        var refusal = Authorization.FaultOf(principal, request.Type, request.Body)
            ?? RestoreGate.FaultOf(Cluster?.Topology, request) ?? _turns.FaultOf(request);
        Audit.OnRequest(principal, request.Type, request.Body, isRefused: refusal is not null);
        if (refusal is { } fault)
        {
            if (fault.Code == KvError.Unauthorized) NoteRefusal(principal?.Origin ?? "an unknown caller", fault.Message);
            if (fault.Code == KvError.Unauthorized && principal is { Token: not null } && MayBeAllowed(principal, request))
                fault = new RequestFault(KvError.Unavailable, Login.StaleTokens);
            request.Context.Reply(ErrorReply.Refusal(fault.Code, fault.Message, request.Type.HasEffect()));
            return;
        }

        AdministrationLog.Write(_log, request);
        if (RequestTypes.Find(request.Type)?.Server == RequestServer.Host) Serve(request);
        else if (request.Type == FrameType.Topology && request.Body.IsEmpty && Lifecycle.QuarantineReason.Length > 0) ReplyTopology(request);
        else if (MembershipHandler.Takes(request.Type)) _membershipHandler.Handle(request);
        else if (Node is { } node) request.SubmitTo(node.Coordinator);
        else Refuse(request);
    }

    public bool MayHaveStaleTokens => Node is not { IsTopologyConfirmed: true };

    public bool AwaitsPrimaries => Cluster is not null
        && (_starting || (Environment.TickCount64 - _readyMs < ReconnectMs && Node is { KnowsPrimaries: false }));

    public bool AwaitsTokens => Cluster?.Topology is { } topology
        && (topology.Restore.IsRunning || (_config.Cluster is not null && topology is { Version: Topology.FirstVersion, Tokens.Length: 0 }));

    public string? EtcdListenOf(NodeId member)
    {
        if (Node is not { } node || _starting) return null;
        var seen = node.Health?.Members.FirstOrDefault(known => known.Member.Node == member.Value);
        var listen = node.EtcdListenOf(member);
        if (listen.Length > 0 || seen?.Status is not null) return listen;
        var isDown = seen?.Member.Liveness == Liveness.Down && !node.IsAlive(member);
        return isDown && node.ReachesMajority && Environment.TickCount64 - _readyMs > ReconnectMs ? "" : null;
    }

    public void NoteOverload(string reason) => Node?.Coordinator.NoteOverload(reason);

    public long BaseWriteNs => Node?.Coordinator.ThisNode.Load.BaseWriteNs ?? 0;

    public string NoteOverload(OverloadCause cause, RequestKind kind, string? message = null) =>
        Node?.Coordinator.NoteRefusal(cause, kind, message) ?? cause.MessageOn("this node");

    public void NoteRefusal(string origin, string reason)
    {
        _metrics.CountAccessRefusal();
        _log.LogWarning("refused {Remote}: {Reason}", origin, reason);
    }

    public long AccessRefusals => _metrics.AccessRefusals;

    public void CountFrameReceived() => Interlocked.Increment(ref _framesReceived);

    public void CountFrameSent() => Interlocked.Increment(ref _framesSent);

    public long FramesReceived => Volatile.Read(ref _framesReceived);

    public long FramesSent => Volatile.Read(ref _framesSent);

    public int Connections => _limits?.Count ?? 0;

    public bool IsDraining => _draining;

    /// <summary>
    /// Shuts down gracefully: transfers leadership as far as other nodes can take it, drains the clients, says goodbye to the peers, then stops and flushes.
    /// </summary>
    public void Stop()
    {
        _draining = true;
        if (Node is { } node)
        {
            var deadline = Environment.TickCount64 + (long)HandOverTimeout.TotalMilliseconds;
            using var pause = new ManualResetEventSlim();
            while (node.HandOver() && Environment.TickCount64 < deadline) pause.Wait(TimeSpan.FromMilliseconds(50));
            _log.LogInformation("{Count} primaries left after the leadership transfer", node.PrimaryCount);
            _listeners?.EndWaiters();
            node.Leave();
        }

        _listener!.StopAccepting();
        _listeners?.StopAccepting();
        var answered = _limits!.DrainAsync();
        if (!answered.Wait(AnswerTimeout))
            _log.LogInformation("some requests did not finish within {Timeout} s of the shutdown; their outcome is unknown", AnswerTimeout.TotalSeconds);
        if (Node?.Counters.Unreplicated is var (atRisk, detached) && atRisk + detached is > 0 and var alone)
            _log.LogWarning("{Count} fast writes may be only on this node, and are missing until it starts again", alone);
        Node?.Stop();
        Links?.SayGoodbye();
        SpinWait.SpinUntil(() => answered.IsCompleted && Connections == 0, GoodbyeTimeout);
        Dispose();
    }

    public void Dispose()
    {
        if (_disposed) return;
        _disposed = true;
        Lifecycle.StopRejoin();
        _membershipHandler.Dispose();
        _addressMonitor.Dispose();
        _silentMemberCheck.Dispose();
        _listener?.StopAccepting();
        _listeners?.StopAccepting();
        _limits?.Dispose();
        _listeners?.Dispose();
        _dataPortApi?.Dispose();
        _listener?.Dispose();
        Lifecycle.Dispose();
        _loops.Dispose();
        _http?.DisposeAsync().AsTask().GetAwaiter().GetResult();
        Overview.Dispose();
        _secondTimer.Dispose();
        Audit.Flush();
        _auditWriter?.Dispose();
        _traces?.Dispose();
        _metrics.Dispose();
        _lock.Dispose();
    }

    private static KvdStartException Exposed(Setting setting, HostPort address) => new(
        $"this cluster is open: at {address}, any client that reaches this host may read and write. "
        + $"To admit only this host, set {setting.Key} = 127.0.0.1:{address.Port}. Otherwise accept the risk with network.insecure = true");

    private void Tick()
    {
        Activity.Sampler.Tick();
        Audit.Tick();
        RecentTokens.Follow(Cluster?.Topology);
        CheckExpiries();
        if (Cluster?.Topology.Tokens is { } tokens) Activity.ReleaseLabels(tokens, TokenTimeMs);
        Backups.Tick();
        if (Node is not { } node) return;
        node.Coordinator.Health.Backup = Backups.Read().Report;
        var hasJustStarted = Environment.TickCount64 - _readyMs < MaxFailbackDelayMs;
        node.DeferFailback(hasJustStarted && _limits is { Handshakes.HasShedLately: true });
    }

    private void CheckExpiries()
    {
        if (Cluster is not { } cluster || _limits is not { } limits || TimeMs == 0) return;
        var tokens = (cluster.Topology.Tokens ?? []).Where(token => token.EndsMs != 0).Select(Expiry.Of);
        var connected = new Lazy<HashSet<string>>(() => [.. limits.UsesOf(cluster).Select(use => use.Name)]);
        Expiries.Update(tokens.Concat(_listeners?.Expiries ?? []), Activity.RequestsOf, name => connected.Value.Contains(name), (long)TokenTimeMs);
    }

    /// <summary>The cluster's clock dates the files, so this host's may be wrong.</summary>
    private BackupState ScanBackups(BackupScan? scan) => scan is null ? BackupState.Exempt
        : Lifecycle.ClusterId == 0 ? BackupState.None
        : scan.Read(Node?.Coordinator.Health.WallMs ?? _clock.WallMs, Lifecycle.ClusterId);

    private void Serve(in RequestFrame request)
    {
        if (request.Type == FrameType.Status) ReplyStatus(request);
        else if (Lifecycle.Cluster is not { } cluster) Refuse(request);
        else if (request.Type == FrameType.Tokens) ReplyTokens(request, cluster);
        else if (request.Type == FrameType.CaCertificates) CertificateAuthority.Reply(request, cluster);
        else throw new UnreachableException($"the host does not serve {request.Type}");
    }

    private void ReplyStatus(in RequestFrame request)
    {
        if (request.Body.Length > 0)
        {
            request.Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, "a Status request must have an empty body", isWrite: false));
            return;
        }

        // The report looks at all partitions, which would stall the other connections of this event loop.
        var context = request.Context;
        _ = Task.Run(() =>
        {
            try
            {
                context.Reply(FrameType.StatusReply, HostStatus.Host(this, _config, Environment.TickCount64 - _startedMs).Encode);
            }
            catch (Exception e)
            {
                // The node may be closing its store.
                context.Reply(ErrorReply.Refusal(KvError.Internal, e.Message, isWrite: false));
            }
        });
    }

    private void ReplyTokens(in RequestFrame request, ClusterFile cluster)
    {
        if (request.Body is [OwnTokenRequest.Tag])
        {
            var own = OwnTokenRequest.ReplyTo(request.Context.Principal?.Token, cluster.Topology.IsSecured);
            request.Context.Reply(FrameType.TokensReply, own.Encode);
            return;
        }

        if (request.Body.Length > 0)
        {
            request.Context.Reply(
                ErrorReply.Refusal(KvError.InvalidRequest, "a Tokens request has an unknown body", isWrite: false));
            return;
        }

        var reply = new TokensReply(cluster.Topology.IsSecured, cluster.Topology.Tokens ?? [])
        {
            IsChangingKey = cluster.Secrets.Length > 1,
            HasRevokedAnybody = cluster.Topology.Spent.HasAnybody,
            Spent = cluster.Topology.Spent.All,
            Uses = _limits!.UsesOf(cluster),
            TimeMs = Node?.TimeMs > 0 ? TokenTimeMs : 0,
        };
        request.Context.Reply(FrameType.TokensReply, reply.Encode);
    }

    /// <summary>A quarantined node still lists the members, so that a client can ask them instead.</summary>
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

    /// <summary>Whether an update that this node or the connection has missed may allow a denied request.</summary>
    private bool MayBeAllowed(Principal principal, in RequestFrame request)
    {
        if (RequestTypes.Find(request.Type)?.Role is null) return false;
        if (MayHaveStaleTokens) return true;
        return Cluster?.Topology.Tokens?.FirstOrDefault(token => token.Name == principal.Token!.Name) is { } stored
            && Authorization.FaultOf(new Principal(Identity.Token, principal.Origin, stored), request.Type, request.Body) is null;
    }
}
