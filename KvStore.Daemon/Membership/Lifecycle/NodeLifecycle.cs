using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>The state machine of this process's membership. It opens and closes the node, and keeps the process answering while no node runs.</summary>
/// <remarks>
/// A node that must not vote any more is quarantined: it is detached from its peers and closed, and its data stays untouched.
/// <code>
/// Unjoined                 -> Member       bootstrap or join has delivered the cluster file
/// Member                   -> Rejoining    corruption, or lost acknowledged state
/// Rejoining                -> Member       the others have accepted a new, empty member in its place
/// Member                   -> Stopping     removed, and no data is left: the process ends
/// Member, Rejoining        -> Retiring     removed: the process ends when the cluster has its fast writes,
/// Member, Retiring         -> Superseded     unless a forced recovery has left it behind,
/// Member, Retiring         -> Diverged       or its log has diverged from the others'
/// Member, any quarantine   -> Member       an operator has forced a recovery
/// </code>
/// A thread that opens or closes the store holds <see cref="_store"/>. A thread that starts or detaches the node holds <see cref="_changing"/>,
/// and never for long. The locks are taken in this order.
/// </remarks>
internal sealed class NodeLifecycle : IDisposable
{
    /// <summary>The refusal that clients and peers get while this node starts.</summary>
    public const string Starting = "this node is starting: it reads its log";

    private const string WhatToDo = "docs/runbooks/mistaken-recovery.md says what to do";

    private const long NewMemberNs = 5_000_000_000;

    private readonly string _name;
    private readonly IPlatform _platform;
    private readonly INodeRunner _runner;
    private readonly ILogger _log;
    private readonly Lock _store = new();
    private readonly Lock _changing = new();
    private readonly MembershipFiles _directory;
    private readonly OldWalHandoff _oldWals;
    private readonly SplitBrain _splitBrain;
    private readonly CloneCheck _clone;
    private volatile Status _status = new(LifecycleState.Unjoined);
    private Rejoin? _rejoin;
    private KvNode? _begun;
    private long _newUntilNs;

    /// <summary>Reads the data directory, which this process must have locked.</summary>
    /// <exception cref="DiskException">The directory cannot be read or written.</exception>
    public NodeLifecycle(KvdConfig config, NodeOptions options, IPlatform platform, INodeRunner runner, ILogger log)
    {
        (_name, _platform, _runner, _log) = (config.NodeName, platform, runner, log);
        _directory = new MembershipFiles(config, options, platform, log);
        _clone = new CloneCheck(this, platform, config.DataDirectory, _directory.Origin, log);
        _oldWals = new OldWalHandoff(platform, config.DataDirectory, log, DeleteOldFiles);
        _splitBrain = new SplitBrain(platform, log);
        if (Cluster is not null) _status = new Status(LifecycleState.Member);
    }

    public LifecycleState State => _status.State;

    /// <summary>Null while this process takes no part in a cluster.</summary>
    public KvNode? Node => _runner.Node;

    /// <summary>Whether the node runs on a cloned directory, and must not talk to its peers yet.</summary>
    public bool AwaitsAdmission => _clone.IsPending;

    /// <summary>
    /// Whether this node has just got its cluster file. Its key, address and topology are current, so its periodic
    /// probes wait, and leave the processors to the peer links.
    /// </summary>
    public bool IsNewMember => _platform.Clock.BootTimeNs < Volatile.Read(ref _newUntilNs);

    /// <summary>None while this node is not a member of a cluster.</summary>
    public NodeId Self { get; private set; }

    /// <summary>0 while no node runs.</summary>
    public ulong TopologyVersion => Node?.Topology.Version ?? 0;

    public UInt128 ClusterId => Cluster?.Topology.ClusterId ?? 0;

    /// <inheritdoc cref="MembershipFiles.Cluster"/>
    public ClusterFile? Cluster => _directory.Cluster;

    public NodeIdentity Identity => _directory.Identity;

    /// <summary>Why this node is quarantined, and why it cannot rejoin: a sentence without the full stop. Empty if it is not quarantined.</summary>
    public string QuarantineReason => OwnQuarantineReason is { Length: > 0 } reason && _rejoin?.BlockedReason is { Length: > 0 } blocked
        ? $"{reason}. It cannot rejoin yet: {blocked}"
        : OwnQuarantineReason;

    /// <summary>The first part alone, for peers. They may wait for this node in turn, and the reasons of both would then grow without end.</summary>
    public string OwnQuarantineReason => _status.Reason;

    /// <summary>The state that a quarantined node reports.</summary>
    public NodeState QuarantineState => State switch
    {
        LifecycleState.Stopping or LifecycleState.Retiring => NodeState.Leaving,
        LifecycleState.Superseded => NodeState.Superseded,
        LifecycleState.Diverged => NodeState.Forked,
        _ => NodeState.StandingStill,
    };

    /// <summary>Sets <see cref="Self"/>. Returns false if there is no cluster yet.</summary>
    /// <exception cref="KvdStartException">The directory belongs to no member of its cluster.</exception>
    public bool TryFindSelf()
    {
        if (Cluster is null) return false;
        Self = _directory.FindSelf();
        return true;
    }

    /// <summary>Opens the store of a member, or quarantines the node. Nothing is sent before <see cref="Begin"/>.</summary>
    public void Open()
    {
        lock (_store)
        {
            try
            {
                _runner.Open(Self, Identity, Cluster!, new NodeCallbacks(OnOpened, Adopt, OnFailed));
            }
            catch (Exception lost) when (lost is DurableStateLostException or CorruptionException)
            {
                Quarantine(LifecycleState.Rejoining, lost.Message);
            }
        }
    }

    /// <summary>Starts the node. If it is quarantined, begins to rejoin.</summary>
    public void Begin()
    {
        if (Node is null)
        {
            BeginRejoin();
            return;
        }

        lock (_changing)
        {
            if (Node is not { } node) return;
            _runner.Start(withLinks: !AwaitsAdmission);
            _ = _platform.RunAsync(() => _clone.AskAsync(node));
            _begun = node;
        }

        DeleteOldFiles();
    }

    /// <summary>Lets a node on a cloned directory take part. Returns false if none waits.</summary>
    /// <exception cref="DiskException">The node still waits.</exception>
    public bool TryAdmitClone()
    {
        lock (_changing)
        {
            if (Node is not { } node || !_clone.TryEnd()) return false;
            if (_begun == node) _runner.StartLinks();
            return true;
        }
    }

    /// <summary>Draws an identity that no clone of this host has.</summary>
    public void DrawIncarnation() => _directory.DrawIncarnation();

    /// <summary>Makes this node a member when its cluster file arrives, and starts it.</summary>
    public async Task EnterAsync(Task<ClusterFile> waiting)
    {
        try
        {
            var cluster = await waiting;
            Volatile.Write(ref _newUntilNs, _platform.Clock.BootTimeNs + NewMemberNs);
            lock (_store)
            {
                _directory.Join(cluster);
                Enter();
            }
        }
        catch (OperationCanceledException)
        {
            // The process stops, or waits for another cluster now.
        }
        catch (Exception e)
        {
            // As at any other start, a member that cannot open its store ends. The fault may be fixed by the next start.
            OnFailed(e);
        }
    }

    /// <summary>Returns what this node still has, for the plan of a forced recovery.</summary>
    /// <exception cref="KvException">The node is starting, or its data cannot be read although a forced recovery relied on it.</exception>
    public Survivor WhatIsLeft()
    {
        if (Node is { } running) return running.WhatIsLeft();
        RequireQuarantined();
        lock (_store)
        {
            if (Node is { } node) return node.WhatIsLeft();
            RequireQuarantined();
            _runner.Close();
            return new Survivor(Identity.Incarnation, Cluster!.Topology, IsQuarantined: true, _directory.Survey(QuarantineReason));
        }
    }

    /// <summary>Carries out this node's part of a forced recovery, and returns when the node runs again.</summary>
    /// <exception cref="KvException">The order was not carried out. The node is what it was before, as far as its data allows.</exception>
    /// <exception cref="IOException">The data cannot be used, and the node is quarantined.</exception>
    public void ForceRecovery(ForcedRecoveryOrder order)
    {
        lock (_store)
        {
            if (!TryBegin(order)) return;
            try
            {
                _runner.Close();
                var failure = _directory.CarryOutOrder();
                Enter();
                if (failure is not null) throw NotDone(failure);
            }
            catch (IOException e) when (Node is null && _directory.HasPendingOrder)
            {
                Quarantine(LifecycleState.Rejoining, $"forced recovery failed: {e.Message}");
                throw;
            }
            catch (Exception e) when (e is not KvException)
            {
                // The node neither runs nor is quarantined. The next start finishes the order.
                _platform.Fatal(e);
                throw;
            }
        }
    }

    /// <summary>Takes a newer topology. It is durable before anything acts on it, so a node never goes back to an older one.</summary>
    /// <exception cref="DiskException">The topology cannot be written now.</exception>
    public void Adopt(Topology newer)
    {
        lock (_changing)
        {
            if (!newer.Replaces(Cluster!.Topology)) return;
            if (newer.Find(Self) is null)
            {
                _ = RetireAsync(new RemovedException(_name));
                return;
            }

            _directory.Adopt(newer);
            if (Node is not { } node)
            {
                StopRejoin();
                BeginRejoin();
                return;
            }

            node.Adopt(newer);
            _runner.Adopt(Cluster);
            DeleteOldFiles();
        }
    }

    /// <summary>
    /// Quarantines a node that continued alone after a mistaken forced recovery, because the other members have a majority. Its data stays, since an
    /// operator may want to save what was written here.
    /// </summary>
    /// <param name="others">The names of the other members.</param>
    /// <exception cref="KvException">Other nodes have replicas of its data by now, so it may have acknowledged strong writes, too.</exception>
    public void Supersede(string others)
    {
        lock (_changing)
        {
            if (Node is not { } node) return;
            SplitBrain.RequireAlone(node);

            // The state changes first. Otherwise a request in between would be told that the node is starting.
            Quarantine(
                LifecycleState.Superseded, $"it continued alone after a 'kvctl cluster recover', but {others} were alive, and continue without it. {WhatToDo}");
            _ = _runner.TryDetach();
        }

        _ = CloseAsync();
    }

    public void StopRejoin()
    {
        _rejoin?.Dispose();
        _rejoin = null;
    }

    public void Dispose()
    {
        _clone.Dispose();
        _oldWals.Dispose();
        _runner.Dispose();
    }

    /// <summary>Returns false if the order changes only the topology here. Otherwise the order is durable, and the node is detached.</summary>
    private bool TryBegin(ForcedRecoveryOrder order)
    {
        lock (_changing)
        {
            if (Node is null) RequireQuarantined();
            if (order.After(Cluster!) is null)
                throw new KvException(KvError.InvalidRequest, "another forced recovery has run meanwhile: 'kvctl cluster status' says what is left to do");
            if (Node is { } running && !running.IsConcernedBy(order))
            {
                Adopt(order.Cluster.Topology);
                _ = TryAdmitClone();
                return false;
            }

            try
            {
                _ = TryAdmitClone(); // The operator has decided which data counts.
                _directory.WriteOrder(order);
            }
            catch (DiskException e)
            {
                throw NotDone(e);
            }

            _ = _runner.TryDetach();
            StopRejoin();
            _status = new Status(LifecycleState.Member);
            return true;
        }
    }

    private KvException NotDone(IOException failure) =>
        new(KvError.Unavailable, $"{_name} could not do its part, and continues as before: {failure.Message}") { Advice = "fix that, then repeat the command" };

    private void RequireQuarantined()
    {
        if (Cluster is null) throw new KvException(KvError.NotInitialized, "this node is not a member of a cluster");
        if (OwnQuarantineReason.Length == 0) throw new KvException(KvError.Starting, Starting);
    }

    private void Enter()
    {
        var topology = Cluster!.Topology;
        lock (_changing)
            if (State == LifecycleState.Unjoined) _status = new Status(LifecycleState.Member);
        Self = _directory.FindSelf();
        Open();
        Begin();
        _log.LogInformation("{Name} is a member of cluster {Cluster:x32}", topology.NameOf(Self), topology.ClusterId);
    }

    private void OnOpened(KvNode node)
    {
        _directory.MarkHasData();
        _clone.Hold(node);
    }

    /// <summary>The steps run on another thread, because they wait for the disk and for the calling thread to end.</summary>
    private void OnFailed(Exception cause)
    {
        if (cause is DurableStateLostException) _ = _platform.RunAsync(() => OnStateLostAsync(cause.Message));
        else if (cause is DivergedLogException) _ = _platform.RunAsync(() => OnDivergedAsync(cause.Message));
        else if (cause is RemovedException removed) _ = _platform.RunAsync(() => _splitBrain.JudgeAsync(this, () => RetireAsync(removed)));
        else _platform.Fatal(cause);
    }

    private async Task OnStateLostAsync(string reason)
    {
        lock (_changing)
        {
            if (!_runner.TryDetach(_directory.MarkStateLost)) return;
            Quarantine(LifecycleState.Rejoining, reason);
        }

        await CloseAsync();
        BeginRejoin();
    }

    /// <summary>Nothing is recorded, so an operator can start this node alone and export its data. With its peers, it is quarantined again.</summary>
    private async Task OnDivergedAsync(string reason)
    {
        lock (_changing)
        {
            if (Node is null) return;
            Quarantine(LifecycleState.Diverged, reason);
            _ = _runner.TryDetach();
        }

        await CloseAsync();
    }

    /// <summary>
    /// Ends a removed node as soon as the cluster has the fast writes that only its WAL may have. After a forced recovery on either side, the cluster may
    /// lack strong writes too, because this node may have been alive all the time. It then stays quarantined, and an operator decides.
    /// </summary>
    private async Task RetireAsync(RemovedException removed)
    {
        lock (_changing)
        {
            if (State is not (LifecycleState.Member or LifecycleState.Rejoining)) return;
            StopRejoin();
            if (Node?.Report() is { Replicas: 0, DetachedWrites: 0 })
            {
                _status = new Status(LifecycleState.Stopping);
                _platform.Fatal(removed);
                return;
            }

            _ = _runner.TryDetach();
            Quarantine(LifecycleState.Retiring, "it was removed from the cluster, and hands over the fast writes that only it may have");
        }

        await CloseAsync();
        var version = await _oldWals.HandOverAllAsync(Cluster!);
        var oldCopy = await _oldWals.FindOldCopyAsync(Self, Cluster!);
        lock (_changing)
        {
            // An operator may have forced a recovery meanwhile.
            if (State != LifecycleState.Retiring) return;
            if (oldCopy is not null) Quarantine(LifecycleState.Diverged, oldCopy);
            else if (Math.Max(version, Cluster!.Topology.Version) <= TopologyReply.VersionsPerRescue) _platform.Fatal(removed);
            else
            {
                const string reason = "the cluster continues without it, and may lack writes that are here, because there was a 'kvctl cluster recover'";
                Quarantine(LifecycleState.Superseded, $"{reason}. {WhatToDo}");
            }
        }
    }

    /// <summary>Asks the other members for a successor. Does nothing if the node has left <see cref="LifecycleState.Rejoining"/> meanwhile.</summary>
    private void BeginRejoin()
    {
        Rejoin rejoin;
        lock (_changing)
        {
            if (_rejoin is not null || State != LifecycleState.Rejoining) return;
            rejoin = _rejoin = new Rejoin(Cluster!.Topology.Find(Self)!, Identity, Cluster, _platform, _log);
        }

        _ = EnterAsync(ResetAsync(rejoin));
    }

    private async Task<ClusterFile> ResetAsync(Rejoin rejoin)
    {
        var next = await rejoin.WaitAsync();
        lock (_store)
        {
            _runner.Close();
            lock (_changing)
            {
                // An operator may have forced a recovery meanwhile.
                if (_rejoin != rejoin) throw new OperationCanceledException();
                _directory.Reset(next);
                (_status, _rejoin) = (new Status(LifecycleState.Member), null);
                return next;
            }
        }
    }

    /// <summary>Closes the detached node on another thread, because the caller may be one of the threads that have to end.</summary>
    private Task CloseAsync() => _platform.RunAsync(() =>
    {
        lock (_store) _runner.Close();
    });

    private void DeleteOldFiles()
    {
        lock (_changing)
            if (Node is { } node) _oldWals.DeleteOldFiles(node, Cluster!);
    }

    private void Quarantine(LifecycleState state, string reason)
    {
        _status = new Status(state, reason);
        _log.LogCritical("node quarantined, data untouched: {Reason}. See 'kvctl cluster status'", reason);
    }

    /// <summary>One object, so that a thread without the lock reads a state together with its reason.</summary>
    private sealed record Status(LifecycleState State, string Reason = "");
}
