using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// What this node is in its cluster: its identity, the cluster file, and, while it takes part, its <see cref="RunningNode"/>.
/// A member that must not take part stands still, until it begins anew or an operator decides.
/// </summary>
/// <remarks>
/// Who opens or vacates the store holds <see cref="_directory"/>; who takes the node out holds <see cref="_changing"/>, which nobody does for long. Locks are
/// taken in this order.
/// </remarks>
internal sealed class NodeLifecycle : IDisposable
{
    /// <summary>What others hear while this node starts.</summary>
    public const string Starting = "this node is starting: it reads its log";

    private const string WhatToDo = "'A recover by mistake' in docs/operations.md says what to do";

    private readonly KvdConfig _config;
    private readonly IFileSystem _files;
    private readonly ILogger _log;
    private readonly Action<Exception> _fatal;
    private readonly Lock _directory = new();
    private readonly Lock _changing = new();
    private readonly RunningNode _running;
    private readonly OfflineData _dormant;
    private readonly OldWalHandoff _oldWals;
    private readonly SplitBrain _splitBrain;
    private readonly CloneAdmission _clone;
    private NodeIdentity _identity;
    private ClusterFile? _cluster;
    private NodeId _self;
    private string _quarantineReason = "";
    private Rejoin? _rejoin;
    private KvNode? _begun;

    /// <summary>Reads the data directory, which is this process's alone.</summary>
    /// <exception cref="DiskException">It cannot be read or written.</exception>
    public NodeLifecycle(KvdConfig config, NodeOptions options, IFileSystem files, IClock clock, EventLoops loops, INodeObserver observer, ILogger log, Action<Exception> fatal)
    {
        (_config, _files, _log, _fatal) = (config, files, log, fatal);
        DataReset.Finish(files, config.DataDirectory);
        _running = new RunningNode(config.DataDirectory, options, files, clock, loops, observer, log, fatal);
        _dormant = new OfflineData(config, options, files, clock, log, fatal);
        _clone = new CloneAdmission(this, files, config.DataDirectory, new PeerTimeouts(config.TimeoutMs), log);
        _ = _dormant.FinishForcedRecovery();
        _identity = NodeIdentity.Open(files, config.DataDirectory, new Prng(RunningNode.RandomSeed()));
        _cluster = ClusterFile.Read(files, config.DataDirectory);
        _oldWals = new OldWalHandoff(files, config.DataDirectory, log, Tidy);
        _splitBrain = new SplitBrain(log);
    }

    /// <summary>Null while this node must not talk to its peers.</summary>
    public PeerLinks? Links => _clone.IsPending ? null : _running.Links;

    /// <inheritdoc cref="RunningNode.Node"/>
    public KvNode? Node => _running.Node;

    /// <inheritdoc cref="RunningNode.FormerTotals"/>
    public NodeTotals FormerTotals => _running.FormerTotals;

    /// <summary>None while this node is not a member of a cluster.</summary>
    public NodeId Self => _self;

    /// <summary>0 = no cluster yet.</summary>
    public ulong TopologyVersion => Node?.Topology.Version ?? 0;

    public UInt128 ClusterId => _cluster?.Topology.ClusterId ?? 0;

    /// <summary>Null until this node is a member of a cluster.</summary>
    public ClusterFile? Cluster => _cluster;

    public NodeIdentity Identity => _identity;

    /// <summary>Why this member takes no part in its cluster, although it runs: a sentence without the full stop. Empty if it does.</summary>
    public string QuarantineReason => Volatile.Read(ref _quarantineReason) is { Length: > 0 } reason && _rejoin?.BlockedReason is { Length: > 0 } blockedReason
        ? $"{reason}. It cannot begin anew yet: {blockedReason}"
        : Volatile.Read(ref _quarantineReason);

    /// <summary>
    /// The same without what it waits for. Others hear only this: they may wait for this node in turn, and would pass their own reasons on and on.
    /// </summary>
    public string OwnQuarantineReason => Volatile.Read(ref _quarantineReason);

    /// <summary>How this node stands still, if it does.</summary>
    public NodeState QuarantineState { get; private set; } = NodeState.StandingStill;

    /// <summary>Finds this node among the members. False if there is no cluster yet.</summary>
    /// <exception cref="KvdStartException">The directory is none of its members'.</exception>
    public bool TryTakePlace()
    {
        if (_cluster is not { } cluster) return false;
        TakePlaceIn(cluster);
        return true;
    }

    /// <summary>Opens the store of a member, unless another process has its place. Sends nothing before <see cref="Begin"/>.</summary>
    public void Open()
    {
        var cluster = _cluster!;
        DuplicateNodeCheck.RequireNoOriginalAsync(cluster.Topology.Find(_self)!, cluster, _identity).GetAwaiter().GetResult();
        lock (_directory) Open(cluster);
    }

    /// <summary>Takes part in the cluster, or looks for a way to begin anew.</summary>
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
            Links?.Start();
            node.Start();
            _ = Task.Run(() => _clone.AskAsync(node));
            _begun = node;
        }

        Tidy();
    }

    /// <summary>Lets a node on a cloned directory take part. False if none waits.</summary>
    /// <exception cref="DiskException">It still waits.</exception>
    public bool TryAdmitClone()
    {
        lock (_changing)
        {
            if (Node is not { } node || !_clone.TryEnd()) return false;
            if (_begun == node) Links?.Start();
            return true;
        }
    }

    /// <summary>Draws an identity that no clone of this host has.</summary>
    public void DrawIncarnation() => _identity = _identity.WithNewIncarnation(_files, _config.DataDirectory, new Prng(RunningNode.RandomSeed()));

    /// <summary>Becomes a member of the cluster that it has waited for.</summary>
    public async Task EnterAsync(Task<ClusterFile> waiting)
    {
        try
        {
            var cluster = await waiting;
            lock (_directory)
            {
                cluster.Write(_files, _config.DataDirectory);
                OriginalMark.Put(_files, _config.DataDirectory);
                PendingCluster.Remove(_files, _config.DataDirectory);
                Enter(cluster);
            }
        }
        catch (OperationCanceledException)
        {
            // It stops, or waits for another cluster now.
        }
        catch (Exception e)
        {
            // As at any other start: a member that cannot open its store is of no use, and the next start may find it mended.
            OnFatal(e);
        }
    }

    /// <summary>What this node still has, for an operator who rescues the cluster.</summary>
    /// <exception cref="KvException">It is starting, or its data cannot be read although a rescue relied on it.</exception>
    public Survivor WhatIsLeft()
    {
        if (Node is { } running) return running.WhatIsLeft();
        RequireStarted();
        lock (_directory)
        {
            if (Node is { } node) return node.WhatIsLeft();
            RequireStarted();
            _running.Vacate();
            return new Survivor(_identity.Incarnation, _cluster!.Topology, IsQuarantined: true, _dormant.LookAt(QuarantineReason));
        }
    }

    /// <summary>
    /// Carries out the order of an operator who rescues the cluster. Returns when the node runs again. If the order cannot be carried out, the node is what it was
    /// before, as far as its data allows.
    /// </summary>
    /// <exception cref="KvException">The node has not done its part.</exception>
    /// <exception cref="IOException">Its data cannot be used. It stands still.</exception>
    public void ForceRecovery(ForcedRecoveryOrder order)
    {
        lock (_directory)
        {
            if (!TryBegin(order)) return;
            try
            {
                _running.Vacate();
                var failure = _dormant.FinishForcedRecovery();
                _identity = NodeIdentity.Peek(_files, _config.DataDirectory);
                Enter(ClusterFile.Read(_files, _config.DataDirectory)!);
                if (failure is not null) throw NotDone(failure);
            }
            catch (IOException e) when (Node is null && ForcedRecoveryOrder.IsPending(_files, _config.DataDirectory))
            {
                Quarantine($"the rescue failed: {e.Message}");
                throw;
            }
            catch (Exception e) when (e is not KvException)
            {
                // Neither running nor standing still, the node would be of no use to anybody. The next start goes on.
                _fatal(e);
                throw;
            }
        }
    }

    /// <summary>There is a newer document. It is on the disk before anything goes by it: a node never goes back.</summary>
    /// <exception cref="DiskException">It cannot be written now.</exception>
    public void Adopt(Topology newer)
    {
        lock (_changing)
        {
            if (!newer.Replaces(_cluster!.Topology)) return;
            if (newer.Find(_self) is null)
            {
                _ = RetireAsync(new RemovedException(_config.NodeName));
                return;
            }

            var cluster = _cluster! with { Topology = newer };
            cluster.Write(_files, _config.DataDirectory);
            foreach (var change in TokenChanges.Between(_cluster!.Topology.Tokens ?? [], newer.Tokens ?? [])) _log.LogInformation(CountedLog.AnyMessage, change);
            _cluster = cluster;
            if (Node is not { } node)
            {
                StopRejoin();
                if (QuarantineReason.Length > 0) BeginRejoin();
                return;
            }

            node.Adopt(newer);
            _running.Links!.Adopt(cluster);
            Tidy();
        }
    }

    /// <summary>Ends the search for a way to begin anew.</summary>
    public void StopRejoin()
    {
        _rejoin?.Dispose();
        _rejoin = null;
    }

    public void Dispose()
    {
        _clone.Dispose();
        _oldWals.Dispose();
        _running.Dispose();
    }

    /// <summary>False if the order changes nothing here but the topology. Otherwise it is on the disk, and no node runs any more.</summary>
    private bool TryBegin(ForcedRecoveryOrder order)
    {
        lock (_changing)
        {
            if (Node is null) RequireStarted();
            if (order.After(_cluster!) is null) throw new KvException(KvError.InvalidRequest, "the cluster was rescued again meanwhile: 'kvctl cluster status' says what is left to do");
            if (Node is { } running && !running.IsConcernedBy(order))
            {
                Adopt(order.Cluster.Topology);
                _ = TryAdmitClone();
                return false;
            }

            try
            {
                _ = TryAdmitClone(); // The operator has decided which data counts.
                order.Write(_files, _config.DataDirectory);
            }
            catch (DiskException e)
            {
                throw NotDone(e);
            }

            _ = _running.TryTakeOut();
            StopRejoin();
            Volatile.Write(ref _quarantineReason, "");
            QuarantineState = NodeState.StandingStill;
            return true;
        }
    }

    private KvException NotDone(IOException failure) =>
        new(KvError.Unavailable, $"{_config.NodeName} could not do its part, and goes on as before: {failure.Message}") { Advice = "when that is mended, repeat the command" };

    private void RequireStarted()
    {
        if (_cluster is null) throw new KvException(KvError.NotInitialized, "this node is not a member of a cluster");
        if (QuarantineReason.Length == 0) throw new KvException(KvError.Starting, Starting);
    }

    /// <exception cref="KvdStartException">The directory is none of its members'.</exception>
    private void TakePlaceIn(ClusterFile cluster)
    {
        var member = cluster.Topology.Members.FirstOrDefault(m => m.Incarnation == _identity.Incarnation)
            ?? throw new KvdStartException($"{_config.DataDirectory} does not belong to a member of cluster {cluster.Topology.ClusterId:x32}: it was copied, or its identity file is missing or replaced. If its data is lost, empty it, then 'sudo kvctl cluster replace' this host on another node, and 'sudo kvctl cluster join' here");
        _self = member.Id;
    }

    private void Enter(ClusterFile cluster)
    {
        _cluster = cluster;
        TakePlaceIn(cluster);
        Open(cluster);
        Begin();
        _log.LogInformation("{Name} is a member of cluster {Cluster:x32}", cluster.Topology.NameOf(_self), cluster.Topology.ClusterId);
    }

    private void Open(ClusterFile cluster)
    {
        try
        {
            _identity = _running.Open(_self, _identity, cluster, _clone.Hold, Adopt, OnFatal);
        }
        catch (Exception lost) when (lost is DurableStateLostException or CorruptionException)
        {
            Quarantine(lost.Message);
        }
    }

    private void Tidy()
    {
        lock (_changing)
            if (Node is { } node) _oldWals.Tidy(node, _cluster!);
    }

    /// <summary>
    /// The cluster goes on without this node. It stops as soon as the others have the fast writes that only its log may have. But once there was a rescue, on
    /// whichever side, they may lack strong ones, too: it may have been alive all the time. So it stays, and an operator decides.
    /// </summary>
    private async Task RetireAsync(RemovedException removed)
    {
        lock (_changing)
        {
            if (QuarantineState != NodeState.StandingStill) return;
            StopRejoin();
            if (Node?.Report() is { Replicas: 0, DetachedWrites: 0 })
            {
                QuarantineState = NodeState.Leaving;
                _fatal(removed); // It still gives its clients their last answers.
                return;
            }

            _ = _running.TryTakeOut();
            Quarantine("it was removed from the cluster, and hands over the fast writes that only it may have", NodeState.Leaving);
        }

        await VacateAsync();
        var version = await _oldWals.HandOverAllAsync(_cluster!);
        var rollback = await _oldWals.FindRollbackAsync(_self, _cluster!);
        lock (_changing)
        {
            // An operator may have decided otherwise meanwhile.
            if (QuarantineState != NodeState.Leaving) return;
            if (rollback is not null) Quarantine(rollback, NodeState.Forked);
            else if (Math.Max(version, _cluster!.Topology.Version) > TopologyReply.VersionsPerRescue)
                Quarantine($"the cluster goes on without it, and may lack writes that are here, because there was a 'kvctl cluster recover'. {WhatToDo}", NodeState.Superseded);
            else _fatal(removed);
        }
    }

    /// <summary>
    /// After a mistaken rescue this node went on alone, and others went on without it. Only they have a majority. Nobody's data is deleted: an operator may want
    /// to save what was written here.
    /// </summary>
    /// <param name="others">Their names.</param>
    /// <exception cref="KvException">Other nodes have copies of its data by now, so strong writes may have been acknowledged here, too.</exception>
    public void GiveWay(string others)
    {
        lock (_changing)
        {
            if (Node is not { } node) return;
            SplitBrain.RequireAlone(node);

            // In this order: whoever asks in between must not hear of a node that starts.
            Quarantine($"it went on alone after a 'kvctl cluster recover', but {others} were alive, and go on without it. {WhatToDo}", NodeState.Superseded);
            _ = _running.TryTakeOut();
        }

        _ = VacateAsync();
    }

    private void OnFatal(Exception cause)
    {
        if (cause is DurableStateLostException lost) _ = Task.Run(() => ForgetAsync(lost)); // it may wait for the disk, and others for the calling thread
        else if (cause is DivergedLogException) _ = Task.Run(() => AwaitOperatorAsync(cause.Message));
        else if (cause is RemovedException removed) _ = Task.Run(() => _splitBrain.JudgeAsync(this, () => RetireAsync(removed)));
        else _fatal(cause);
    }

    /// <summary>This node takes no part any more, until it begins anew.</summary>
    private async Task ForgetAsync(DurableStateLostException lost)
    {
        lock (_changing)
        {
            if (!_running.TryTakeOut(() => _identity = _identity.Forgetful(_files, _config.DataDirectory))) return;
            Quarantine(lost.Message);
        }

        await VacateAsync();
        BeginRejoin();
    }

    /// <summary>Nothing is written down, so that an operator can start this node alone, and export its data. With the others, it stands still again.</summary>
    private async Task AwaitOperatorAsync(string reason)
    {
        lock (_changing)
        {
            if (Node is null) return;
            Quarantine(reason, NodeState.Forked);
            _ = _running.TryTakeOut();
        }

        await VacateAsync();
    }

    /// <summary>The caller may be one of the threads that have to end.</summary>
    private Task VacateAsync() => Task.Run(() =>
    {
        lock (_directory) _running.Vacate();
    });

    /// <summary>This node stands still until the others take a new member in its place. If it runs again, because an operator has decided so, nothing happens.</summary>
    private void BeginRejoin()
    {
        Rejoin rejoin;
        lock (_changing)
        {
            if (_rejoin is not null || _quarantineReason.Length == 0 || QuarantineState != NodeState.StandingStill) return;
            rejoin = _rejoin = new Rejoin(_cluster!.Topology.Find(_self)!, _identity, _cluster, new PeerTimeouts(_config.TimeoutMs), _log);
        }

        _ = EnterAsync(NextAsync());

        async Task<ClusterFile> NextAsync()
        {
            var next = await rejoin.WaitAsync();
            lock (_directory)
            {
                _running.Vacate();
                lock (_changing)
                {
                    // An operator may have decided otherwise meanwhile.
                    if (_rejoin != rejoin) throw new OperationCanceledException();
                    DataReset.Begin(_files, _config.DataDirectory, next);
                    _identity = NodeIdentity.Peek(_files, _config.DataDirectory);
                    Volatile.Write(ref _quarantineReason, "");
                    _rejoin = null;
                    return next;
                }
            }
        }
    }

    /// <summary>The process goes on, and answers those who ask how it is.</summary>
    private void Quarantine(string reason, NodeState quarantineState = NodeState.StandingStill)
    {
        QuarantineState = quarantineState;
        Volatile.Write(ref _quarantineReason, reason);
        _log.LogCritical("this node stands still, and leaves its data as it is: {Reason}", reason);
    }
}
