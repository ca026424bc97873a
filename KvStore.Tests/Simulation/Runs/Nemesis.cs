using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Hosts;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Carries out the faults of a plan on a cluster, and starts nodes that stopped themselves, as their service manager would.</summary>
internal sealed class Nemesis
{
    private const long NsPerMs = 1_000_000;
    private const int RestartMs = 500;

    /// <summary>How long a fault waits for what it is to follow.</summary>
    private const int WaitForWordMs = 20_000;

    private const int LookForMoverMs = 50;

    /// <summary>A start that fails so often after all is healed has no fault to blame.</summary>
    private const int FailedStartsAllowed = 3;

    private readonly SimCluster _cluster;
    private readonly NetworkFaults _network;
    private readonly DiskFaults _disks;
    private readonly AgeFaults _age;
    private readonly SimOperator _operator;
    private readonly int[] _downReasons = new int[Topology.MaxMembers];
    private readonly int[] _failedStarts = new int[Topology.MaxMembers];
    private readonly List<ActiveFault> _active = [];

    /// <summary>The last member that was made to lose its acknowledged state, or 0.</summary>
    private int _rejoining;
    private bool _isOver;

    /// <param name="hosts">The highest number that a node gets.</param>
    public Nemesis(SimCluster cluster, int hosts)
    {
        _cluster = cluster;
        _network = new NetworkFaults(cluster, hosts);
        _disks = new DiskFaults(cluster);
        _age = new AgeFaults(cluster);
        _operator = new SimOperator(cluster, Say);
        cluster.Failed = (node, cause) =>
        {
            if (!IsIn(_disks.Troubled, node)) Stops.Add($"n{node} stops itself, and nothing is wrong with its disk: {cause}");
            OnProcessEnded(cluster.HostOf(node), crash: false);
        };
        cluster.PowerCut = host => OnProcessEnded(host, crash: true);
    }

    /// <summary>A node's process is about to end, or has just started: what it knows by itself can be seen now, before others tell it more.</summary>
    public Action? Turning { get; set; }

    /// <summary>Called when a node's process has ended, so that its clients get no answer.</summary>
    public Action<int>? Gone { get; set; }

    /// <summary>A node is being cut off from others, or is paused, until a moment.</summary>
    public Action<int, long>? CutsOff { get; set; }

    /// <summary>Called with each fault when it begins.</summary>
    public Action<ActiveFault>? Began { get; set; }

    public Dictionary<FaultKind, int> Counts { get; } = [];

    /// <summary>Nodes that refuse to start forever, as they must. In the end others take their places.</summary>
    private readonly HashSet<int> _lost = [];

    /// <summary>Whether all members run, and no other node does, and no command of the operator is in flight.</summary>
    public bool AreMembersUp => _operator.IsIdle && Members.All(_cluster.IsUp) && _cluster.Running.All(node => _cluster.IsMember(node.Self.Value));

    private IEnumerable<int> Members => _cluster.Topology.Members.Select(member => (int)member.Id.Value);

    /// <summary>Nodes that stopped themselves for no reason that a fault explains.</summary>
    public List<string> Stops { get; } = [];

    /// <summary>Whether something has been done to the node's files, or to reading them.</summary>
    public bool MayFindCorruption(int node) => IsIn(_disks.Corrupt, node);

    /// <inheritdoc cref="DiskFaults.WalUnreadable"/>
    public bool MayFailToReadWal(int node) => IsIn(_disks.WalUnreadable, node);

    /// <summary>Starts that failed for no reason that a fault explains.</summary>
    public List<string> Refusals { get; } = [];

    public void Plan(IEnumerable<Fault> faults)
    {
        var start = _cluster.World.NowNs;
        foreach (var fault in faults) _cluster.World.At(start + (fault.AtMs * NsPerMs), () => Begin(fault));
    }

    /// <summary>Ends all faults and starts every node that is down.</summary>
    public void HealAll()
    {
        _isOver = true;
        foreach (var active in _active.ToList()) End(active);
        _cluster.Network.Heal();
        foreach (var node in Members.Where(_cluster.IsMember).ToList())
        {
            _downReasons[_cluster.HostOf(node).Ids[0]]++;
            _cluster.DiskOf(node).PowerCutAtStep = 0;
            if (MayRejoin(node)) _lost.Remove(node);
            if (_lost.Contains(node)) _operator.Replace(node);
            else if (_cluster.HostOf(node).Process is null) TryStart(node);
        }

        // A removed node that could not read its WAL tries again only after a minute. It counts as one that was down when it was removed.
        foreach (var host in _cluster.Hosts.Where(host => host.Process?.Lifecycle.State == LifecycleState.Retiring && MayFailToReadWal(host.Id)))
            _cluster.Kill(host.Id);

        _cluster.Spread(_cluster.Topology);
        Say("all is healed");
    }

    private void Begin(Fault fault)
    {
        if (_isOver || (fault.IsOfOneNode && !_cluster.IsMember(fault.Node))) return;
        Counts[fault.Kind] = Counts.GetValueOrDefault(fault.Kind) + 1;
        Say($"FAULT {fault}");
        var lastsMs = fault.Kind is FaultKind.PowerCutWhenSaid or FaultKind.PowerCutWhenAnswered or FaultKind.PowerCutInMove ? WaitForWordMs : fault.DurationMs;
        var active = new ActiveFault(fault, _cluster.World.NowNs + (lastsMs * NsPerMs));
        _active.Add(active);
        if (fault.Kind == FaultKind.PowerCutInStart) GoDown(fault.Node, crash: false, 10);
        if (fault.Kind == FaultKind.StaleBoot) GoDown(fault.Node, crash: true, AgeFaults.BootMs);
        _age.Begin(active);
        _network.Begin(active);
        _disks.Begin(active);
        Act(active);
        Began?.Invoke(active);
        if (fault.Kind is FaultKind.Isolate or FaultKind.StuckHeart or FaultKind.Cut or FaultKind.OneWay or FaultKind.Pause or FaultKind.Split)
            CutsOff?.Invoke(CutOffBy(fault), active.EndNs);
        _cluster.World.At(active.EndNs, () => End(active));
    }

    /// <summary>Of two sides, the smaller one is cut off.</summary>
    private int CutOffBy(Fault fault) =>
        fault.Kind == FaultKind.Split ? Members.GroupBy(node => (fault.Amount >> node) & 1).MinBy(side => side.Count())!.First() : fault.Node;

    /// <summary>The faults of processes and their hosts.</summary>
    private void Act(ActiveFault active)
    {
        var (fault, node) = (active.Fault, active.Fault.Node);
        switch (fault.Kind)
        {
            case FaultKind.PowerCut or FaultKind.Kill:
                GoDown(node, fault.Kind == FaultKind.PowerCut, fault.DurationMs);
                break;
            case FaultKind.PowerCutOfAll:
                foreach (var each in Members.Where(_cluster.IsMember).ToList()) GoDown(each, crash: true, fault.DurationMs);
                break;
            case FaultKind.KillStorm:
                KillAgain(active);
                break;
            case FaultKind.Pause or FaultKind.Suspension when _cluster.IsUp(node):
                _cluster.SchedulerOf(node).Pause();
                break;
            case FaultKind.Leave when _cluster.IsUp(node):
                Leave(active);
                break;
            case FaultKind.WallClock:
                _cluster.ClockOf(node).WallOffsetMs += fault.Amount;
                break;
            case FaultKind.Drift:
                _cluster.ClockOf(node).DriftPpm = fault.Amount;
                break;
            case FaultKind.Flush:
                Flush(node);
                break;
            case FaultKind.HungWal:
                _cluster.World.After(fault.DurationMs * NsPerMs / 2, () => Flush(node));
                break;
            case FaultKind.Move:
                Move(new Prng((ulong)fault.Amount));
                break;
            case FaultKind.ChangeMembers:
                _operator.Want((MemberChange)fault.Other, new Prng((ulong)fault.Amount));
                break;
            case FaultKind.BeginRejoin:
                GoDown(node, crash: false, fault.DurationMs);
                LoseState(node);
                break;
            case FaultKind.PowerCutInMove:
                CutMover(active);
                break;
            case FaultKind.LogRot or FaultKind.ManifestRot when _disks.Rotten.Count == 0:
                Rot(fault);
                break;
        }
    }

    private void End(ActiveFault active)
    {
        if (!active.TryEnd()) return;
        _active.Remove(active);
        _age.End(active);
        _network.End(active);
        _disks.End(active);
        var (fault, node) = (active.Fault, active.Fault.Node);
        switch (fault.Kind)
        {
            case FaultKind.HungWal:
                GoDown(node, crash: true, fault.Amount);
                break;
            case FaultKind.Pause or FaultKind.Suspension when _cluster.SchedulerOf(node).Paused:
                _cluster.SchedulerOf(node).Continue();
                break;
            case FaultKind.WallClock:
                _cluster.ClockOf(node).WallOffsetMs -= fault.Amount;
                break;
            case FaultKind.Drift:
                _cluster.ClockOf(node).DriftPpm = 0;
                break;
        }

        if (fault.DurationMs > 0) Say($"end of {fault.Kind} n{node}");
    }

    private void Flush(int node)
    {
        if (_cluster.IsUp(node)) _cluster[node].Storage.RequestFlush();
    }

    /// <summary>Cuts the power as soon as a node plays the part.</summary>
    private void CutMover(ActiveFault active)
    {
        if (active.IsOver) return;
        if (MovingNodes.Find(_cluster, (MovePart)active.Fault.Other, new Prng((ulong)active.Fault.Amount)) is not { } node)
        {
            _cluster.World.After(LookForMoverMs * NsPerMs, () => CutMover(active));
            return;
        }

        End(active);
        GoDown(node, crash: true, active.Fault.DurationMs);
    }

    /// <summary>Makes a node rejoin at its next start. One at a time does, because two quarantined voters of a partition need a forced recovery.</summary>
    private void LoseState(int node)
    {
        var isLastDone = _rejoining == 0 || (!_cluster.IsMember(_rejoining) && !_cluster.Topology.Operations.Any(operation => operation.IsOpen));
        if (!isLastDone || !NodeIdentity.Peek(_cluster.DiskOf(node), SimCluster.Directory).HasData || !_operator.TryCountNewMember()) return;
        _cluster.MarkStateLost(node);
        _rejoining = node;
    }

    private void KillAgain(ActiveFault active)
    {
        if (active.IsOver) return;
        GoDown(active.Fault.Node, crash: false, active.Fault.Amount / 4);
        _cluster.World.After(active.Fault.Amount * NsPerMs, () => KillAgain(active));
    }

    /// <summary>As an orderly stop begins: what the node leads is handed over. Then its process ends.</summary>
    private void Leave(ActiveFault active)
    {
        var (node, leaving) = (active.Fault.Node, _cluster[active.Fault.Node]);
        leaving.HandOver();
        _cluster.World.After(active.Fault.Amount * NsPerMs, () =>
        {
            if (!_cluster.IsUp(node) || _cluster[node] != leaving) return;
            if (!_isOver) GoDown(node, crash: false, active.Fault.DurationMs);

            // An absent member that stayed "about to stop" would never take its share back.
            if (!_isOver || _cluster.Topology.Find(leaving.Self) is not { Absence.IsAbsent: true }) return;
            _cluster.Kill(node);
            _cluster.Restart(node);
        });
    }

    private void Move(Prng random)
    {
        var partition = new PartitionId((ushort)random.Next(_cluster.Topology.PartitionCount));
        var nodes = Members.ToList();
        while (nodes.Count > 3) nodes.RemoveAt(random.Next(nodes.Count));
        var first = random.Next(3);
        _cluster.Want(partition, random.Next(3_000) * NsPerMs, [.. nodes[first..], .. nodes[..first]]);
        Say($"partition {partition} is wanted on {string.Join(' ', nodes)}");
    }

    private void Rot(Fault fault)
    {
        GoDown(fault.Node, crash: true, fault.DurationMs);
        var random = new Prng((ulong)fault.Amount);
        var where = fault.Kind == FaultKind.LogRot ? _disks.RotLog(fault.Node, random) : _disks.RotManifest(fault.Node, random);
        if (where is not null) Say($"corruption in {where} of n{fault.Node}");
    }

    /// <summary>A node has handed a frame to the network.</summary>
    public void OnSent(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type != PeerFrame.Raft || Awaited(FaultKind.PowerCutWhenSaid, from.Value) is null) return;
        while (RaftBatch.TryTake(ref body, out _, out var bytes))
        {
            if (!RaftBatch.TryDecode(bytes, out var message, out _)
                || Awaited(FaultKind.PowerCutWhenSaid, from.Value, (int)message.Type) is not { } awaited) continue;
            CutSoon(awaited);
            return;
        }
    }

    /// <summary>A node has acknowledged a write to its client.</summary>
    public void OnAnswered(int node)
    {
        if (Awaited(FaultKind.PowerCutWhenAnswered, node) is { } awaited) CutSoon(awaited);
    }

    /// <param name="said">The type of a Raft message; null for whatever is awaited.</param>
    private ActiveFault? Awaited(FaultKind kind, int node, int? said = null)
    {
        foreach (var active in _active)
        {
            var fault = active.Fault;
            if (fault.Kind == kind && fault.Node == node && (said is null || fault.Amount == 0 || fault.Amount == said)) return active;
        }

        return null;
    }

    /// <summary>Cuts the power just before or after the I/O in flight is done.</summary>
    private void CutSoon(ActiveFault awaited)
    {
        End(awaited);
        _cluster.World.After(_cluster.World.Random.Next(100_000), () => GoDown(awaited.Fault.Node, crash: true, awaited.Fault.DurationMs));
    }

    /// <summary>The host of a removed node stays down.</summary>
    private void OnProcessEnded(SimHost host, bool crash)
    {
        if (_cluster.IsMember(host.Id)) GoDown(host.Id, crash, RestartMs);
        else _cluster.Crash(host);
    }

    private void GoDown(int node, bool crash, int forMs)
    {
        if (_lost.Contains(node) || !_cluster.IsMember(node)) return;
        Turning?.Invoke();
        var (host, wasUp) = (_cluster.HostOf(node), _cluster.IsUp(node));
        if (crash) _cluster.Crash(node);
        else if (host.Process is not null) _cluster.Kill(node);
        if (wasUp) Gone?.Invoke(node);
        Say($"n{node} is down");

        // The host has another id at its next start if its rejoin was accepted meanwhile.
        var reason = ++_downReasons[host.Ids[0]];
        _cluster.World.After(forMs * NsPerMs, () =>
        {
            if (reason == _downReasons[host.Ids[0]] && host.Process is null && _cluster.IsMember(host.Id)) TryStart(host.Id);
        });
    }

    private void TryStart(int node)
    {
        _disks.Apply(node);
        try
        {
            _cluster.Restart(node);
        }
        catch (PowerCutException)
        {
            GoDown(node, crash: true, RestartMs);
            return;
        }
        catch (Exception refusal) when (refusal is not InvariantException)
        {
            OnFailedStart(node, $"{refusal}", IsCorruption(refusal));
            return;
        }

        if (_cluster.QuarantineOf(node) is { Length: > 0 } reason)
        {
            if (!MayRejoin(node))
            {
                _cluster.Kill(node);
                OnFailedStart(node, reason, isCorruption: true);
                return;
            }

            _operator.Remind(node);
        }

        _disks.Apply(node);
        Say($"n{node} has started");
        Turning?.Invoke();
        _failedStarts[node] = 0;
    }

    /// <summary>Of the nodes with a corrupt WAL or manifest, half rejoin when the faults are over. The operator replaces the others.</summary>
    private bool MayRejoin(int node) => _cluster.HostOf(node).Ids.Contains(_rejoining) || (_isOver && _disks.Rotten.Contains(node) && node % 2 == 0);

    private void OnFailedStart(int node, string reason, bool isCorruption)
    {
        if (isCorruption && _disks.Rotten.Contains(node))
        {
            _lost.Add(node);
            if (_isOver) _operator.Replace(node);
            Say($"n{node} refuses to start for ever: {reason.Split('\n')[0]}");
            return;
        }

        // A full disk or an I/O error is a reason, and a service manager keeps trying.
        Say($"n{node} does not start: {reason.Split('\n')[0]}");
        if (_isOver && ++_failedStarts[node] > FailedStartsAllowed) Refusals.Add($"n{node} does not start: {reason}");
        else GoDown(node, crash: false, RestartMs);
    }

    /// <summary>The faults of a disk stay with its host, whose member may have had other ids.</summary>
    private bool IsIn(HashSet<int> nodes, int node) => _cluster.HostOf(node).Ids.Exists(nodes.Contains);

    private static bool IsCorruption(Exception failure) => failure is CorruptionException or WalRefusedException;

    private void Say(string text) => _cluster.Timeline.Add($"{_cluster.World.NowNs / NsPerMs} ms {text}");
}
