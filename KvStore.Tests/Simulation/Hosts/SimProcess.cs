using KvStore.Core.Node;
using KvStore.Core.Node.Requests;
using KvStore.Core.Primitives;
using KvStore.Daemon.Config;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Membership;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>
/// One run of kvd on a simulated host: the daemon's own <see cref="NodeLifecycle"/> and <see cref="MembershipHandler"/>, without the listeners.
/// </summary>
/// <remarks>
/// That code is asynchronous. The process is its synchronization context, so each continuation is an event of the <see cref="SimWorld"/>, and the seed
/// decides their order. The continuations of a process that has ended never run. Every call into the daemon must go through <see cref="Enter"/>.
/// </remarks>
internal sealed class SimProcess : SynchronizationContext, IDisposable
{
    /// <summary>The longest time for which kvd answers its last requests after it was removed.</summary>
    private const long DrainNs = 3_000_000_000;

    private const long PausePollNs = 1_000_000;

    /// <summary>The defaults, without a configuration file. The simulation binds no address.</summary>
    private static readonly KvdConfig s_config = KvdConfig.Load(new ConfigSources
    {
        DefaultFile = "/nonexistent/kvd.conf",
        Flags = [new("--name", "sim"), new("--data-dir", SimCluster.Directory), new("--listen", "127.0.0.1:7400")],
    });

    private readonly SimCluster _cluster;
    private readonly SimDisk _disk;
    private MembershipHandler? _handler;
    private bool _isHalted;
    private bool _isReported;

    public SimProcess(SimCluster cluster, SimHost host)
    {
        (_cluster, Host, _disk) = (cluster, host, host.Disk);
        Runner = new SimNodeRunner(cluster, this);
    }

    /// <summary>Raised when the process ends, which breaks its connections.</summary>
    public event Action? Ended;

    public SimHost Host { get; }

    public SimNodeRunner Runner { get; }

    /// <summary>Set by <see cref="Start"/>.</summary>
    public NodeLifecycle Lifecycle { get; private set; } = null!;

    /// <summary>Starts in the order of <see cref="NodeHost.Start"/>.</summary>
    /// <param name="opensForNs">The time between opening the store and contacting the peers.</param>
    public void Start(Prng random, long opensForNs)
    {
        var isMember = false;
        Enter(() =>
        {
            var config = s_config with
            {
                NodeName = Host.Name,
                Zone = Host.Zone,
                TimeoutMs = _cluster.Options.TimeoutMs,
                Advertise = AddressOf(Host),
                IsAdvertiseGiven = true,
                Cluster = Host.Cluster,
            };
            var platform = new SimPlatform(_cluster, this, random);
            var log = new SimLog(_cluster, Host);
            Lifecycle = new NodeLifecycle(config, Host.Options ?? _cluster.Options, platform, Runner, log);
            _handler = new MembershipHandler(Lifecycle, platform, config, log);
            isMember = Lifecycle.TryFindSelf();
            _handler.Start();
            _handler.OnListening();
            if (isMember) Lifecycle.Open();
        });
        if (opensForNs > 0) _cluster.World.RunFor(opensForNs);
        if (isMember) Enter(Lifecycle.Begin);
    }

    /// <summary>Calls the daemon's code now.</summary>
    public void Enter(Action call)
    {
        var outer = Current;
        SetSynchronizationContext(this);
        try
        {
            call();
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }

    /// <summary>Calls the daemon's code later, unless the process has ended by then. A paused process runs the call when it continues.</summary>
    public void After(long delayNs, Action call) => _cluster.World.After(delayNs, () => Run(call));

    public override void Post(SendOrPostCallback d, object? state) => After(0, () => d(state));

    /// <summary>Takes a request from another member or from an operator, as <see cref="NodeHost.Handle"/> does.</summary>
    public void Handle(FrameType type, byte[] body, RequestContext context)
    {
        var request = new RequestFrame { Type = type, Body = body, Context = context };
        if (MembershipHandler.Takes(type)) _handler!.Handle(request);
        else if (Runner.Node is not { } node) context.Reply(ErrorReply.Refusal(KvError.Unavailable, $"no node runs on {Host.Name}", type.HasEffect()));
        else if (type == FrameType.Status) context.Reply(FrameType.StatusReply, (node.Report() with { TopologyVersion = node.Topology.Version }).Encode);
        else request.SubmitTo(node.Coordinator);
    }

    /// <summary>The daemon ends the process: in order if the node was removed, otherwise at once.</summary>
    public void Fatal(Exception cause)
    {
        if (cause is PowerCutException) return; // Run reports it.
        if (cause is RemovedException)
        {
            Runner.Node?.Leave();
            _cluster.World.After(Runner.Node is null ? 0 : DrainNs, () => _cluster.OnRetired(this));
            return;
        }

        _cluster.Timeline.Add($"{_cluster.World.NowNs / 1_000_000} ms n{Host.Id} fatal: {cause}");
        if (_cluster.Failed is null) return;
        Halt();
        Report(cause);
    }

    /// <summary>Tells <see cref="SimCluster.Failed"/> of the first reason for which the node stopped or was quarantined.</summary>
    public void Report(Exception cause)
    {
        if (_isReported) return;
        _isReported = true;
        _cluster.World.After(0, () =>
        {
            if (Host.Process == this) _cluster.Failed?.Invoke(Host.Id, cause);
        });
    }

    /// <summary>Returns whether the test expects power cuts.</summary>
    public bool OnPowerCut()
    {
        _cluster.PowerCut?.Invoke(Host);
        return _cluster.PowerCut is not null;
    }

    /// <summary>Nothing of the process runs any more.</summary>
    public void Halt()
    {
        _isHalted = true;
        Host.Scheduler.Kill();
        Ended?.Invoke();
        Ended = null;
    }

    /// <summary>Frees the node's memory. The daemon's objects are not disposed, because a killed process runs no more code.</summary>
    public void Dispose() => Runner.Dispose();

    private static HostPort AddressOf(SimHost host) => HostPort.TryParse(host.Address, out var address) ? address : throw new FormatException(host.Address);

    private void Run(Action call)
    {
        if (_isHalted) return;
        if (Runner.Node is not null && Host.Scheduler.Paused)
        {
            After(PausePollNs, call);
            return;
        }

        Enter(call);

        // An async method keeps the exception of a power cut in its task, so only the disk can tell of it.
        if (!_isHalted && _disk.PowerCutAtStep > 0 && _disk.Steps >= _disk.PowerCutAtStep && !OnPowerCut()) throw new PowerCutException();
    }
}
