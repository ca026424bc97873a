using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Failure detection and the trigger for elections: tracks which nodes are alive and which partitions they lead.</summary>
/// <remarks>
/// Raft groups send no heartbeats of their own, and a follower stays quiet while its leader claims the partition. Instead, each node sends each peer one
/// <see cref="Heartbeat"/> per interval for all partitions, so an idle partition costs nothing. It carries the changes to the list of partitions that the
/// sender claims to lead, and it echoes the peer's last heartbeat.
///
/// A peer is down when no frame has arrived from it for the timeout (<see cref="FailureDetector"/>). When a leader is down, restarts or withdraws a claim, the
/// <see cref="LeaderTable"/> tells the local replica to campaign. The <see cref="LeaderBalancer"/> staggers the replicas' campaigns by health and preference,
/// so that they rarely split the vote. The election itself is ordinary Raft with pre-vote. In the other direction, an echo confirms that the peer follows this
/// node's claims, and a leader without echoes from a majority steps down (<see cref="CheckQuorum"/>). An echo
/// also promises the leader that the peer will not vote for a while (<see cref="Replicas.Reads.VotePromises"/>).
///
/// All this runs on a dedicated thread, so a busy shard does not make the node look dead. Shards are only told about changes. The same thread runs the timers
/// of <see cref="NodeServices"/>.
/// </remarks>
internal sealed class Heartbeats : IDisposable
{
    private const int SilentAfterBeats = 3;

    /// <summary>
    /// The shortest time between two heartbeats to the same peer. When thousands of partitions elect a leader at once, each heartbeat then reports many of
    /// them.
    /// </summary>
    private const long ShortestIntervalNs = 10_000_000;

    private readonly NodeContext _context;
    private readonly ILane _lane;
    private readonly ReplicaMap _replicaMap;
    private readonly LocalHealthCheck _localHealth;
    private readonly LeaderBalancer _balancer;
    private readonly PeerTable _peers;
    private readonly RelayRoutes _relays;
    private readonly LeaderTable _leaders;
    private readonly FailureDetector _failureDetector;
    private readonly CheckQuorum _checkQuorum;
    private readonly HeartbeatSender _sender;
    private readonly HeartbeatReceiver _receiver;
    private readonly WorkItem _beat;
    private readonly WorkItem _sendEarly;
    private long _lastBeatNs;
    private long _nextSendNs;
    private long _lastSentNs;
    private int _isEarlySendPending;
    private long _startedNs;
    private readonly Lock _stopGate = new();
    private volatile bool _stopped;

    public Heartbeats(NodeContext context, ulong boot, ReplicaMap replicaMap, WriteAheadLog log, PeerWatermarks watermarks, Prng random)
    {
        (_context, _replicaMap) = (context, replicaMap);
        _peers = new PeerTable(context.Self);
        _peers.Add(context.Topology, context.Clock.BootTimeNs);
        _localHealth = new LocalHealthCheck(context, replicaMap.Shards, _peers, log);
        _balancer = new LeaderBalancer(context, replicaMap, _localHealth, _peers, random);
        _relays = new RelayRoutes(context, _peers);
        _leaders = new LeaderTable(context, replicaMap, log, _peers, _balancer);
        _failureDetector = new FailureDetector(context, replicaMap, _leaders);
        _checkQuorum = new CheckQuorum(context, replicaMap, _leaders, _peers);
        _sender = new HeartbeatSender(context, boot, replicaMap, log, _localHealth, _peers, _leaders.Own);
        _receiver = new HeartbeatReceiver(context, boot, replicaMap, watermarks, _failureDetector, _leaders);
        _lane = context.Scheduler.CreateLane("heartbeat");
        _beat = new WorkItem(Beat);
        _sendEarly = new WorkItem(SendEarly);
        context.SyncNsOf = SyncNsOf;
    }

    private long TimeoutNs => _context.Options.TimeoutNs;

    private long IntervalNs => _context.Options.HeartbeatNs;

    /// <summary>Called on the heartbeat thread once per interval.</summary>
    public Action? Ticked { get; set; }

    public IEnumerable<PeerState> Peers => _peers.Values;

    /// <summary>Returns null unless the node is another member. Any thread.</summary>
    public PeerState? Find(NodeId node) => _peers.TryGetValue(node, out var peer) ? peer : null;

    /// <summary>Like <see cref="Find"/>, but also finds a removed member that may still have writes. Any thread.</summary>
    public PeerState? Recall(NodeId node) => _peers.Recall(node);

    /// <summary>The time since this node began to send heartbeats. Any thread.</summary>
    public long UpNs => Volatile.Read(ref _startedNs) is > 0 and var started ? _context.Clock.BootTimeNs - started : 0;

    /// <summary>False just after the start, when a peer's silence does not yet mean that it is down. Any thread.</summary>
    public bool KnowsWhoIsDown => UpNs > 2 * TimeoutNs;

    /// <summary>By how much this node's wall clock is ahead of the cluster's time, in ms. Any thread.</summary>
    public int SkewMs => (int)Math.Clamp(_context.Clock.SkewMs, int.MinValue, int.MaxValue);

    public void Start()
    {
        _lastBeatNs = _context.Clock.BootTimeNs;
        Volatile.Write(ref _startedNs, _lastBeatNs);
        foreach (var peer in _peers.Values) peer.DownSinceNs = _lastBeatNs;
        foreach (var held in _replicaMap.All) _balancer.CampaignIfIsolated(held.Status);
        _lane.Post(_beat);
    }

    /// <summary>Switches to a newer topology: new members get heartbeats, and removed ones are dropped. Any thread.</summary>
    public void Adopt(Topology newer)
    {
        _peers.Add(newer, _context.Clock.BootTimeNs);
        _context.Topology = newer;
        PostToLane(new WorkItem(RemoveDepartedPeers));
    }

    /// <summary>Records that a frame of any kind has arrived from a peer. Any thread.</summary>
    public void OnContact(NodeId from)
    {
        if (_peers.TryGetValue(from, out var peer)) peer.SetLastContact(_context.Clock.BootTimeNs);
    }

    /// <summary>A peer said that it is stopping. It counts as down at once. Any thread.</summary>
    public void OnGoodbye(NodeId from) => PostToLane(new WorkItem(() =>
    {
        if (!_peers.TryGetValue(from, out var peer)) return;
        TakeDeferred(peer);
        foreach (var partition in peer.AppliedClaims) _replicaMap.Promises.Release(partition, from);
        peer.SetLastContact(0);
        _failureDetector.Check(peer, _context.Clock.BootTimeNs);
    }));

    /// <summary>
    /// Queues a heartbeat. It supersedes all earlier ones, so only the newest of each peer is kept, and the thread never works on old ones. Any thread.
    /// </summary>
    public void Receive(NodeId from, ReadOnlySpan<byte> body)
    {
        if (!_peers.TryGetValue(from, out var peer) || Heartbeat.TryDecode(body) is not { } heartbeat) return;
        if (peer.PutNewest(heartbeat, _context.Clock.BootTimeNs)) PostToLane(new WorkItem(() => TakeNewest(peer)));
    }

    /// <summary>Announces a new local leader at once. Leaders that are elected within the shortest interval share a heartbeat. Any thread.</summary>
    public void SendSoon()
    {
        if (Interlocked.Exchange(ref _isEarlySendPending, 1) == 0) PostToLane(_sendEarly);
    }

    /// <summary>Whether a node counts as alive. This node always does. Any thread.</summary>
    public bool IsAlive(NodeId node) => node == _context.Self || (_peers.TryGetValue(node, out var peer) && peer.Alive);

    /// <summary>The condition that a node reports about itself. For a peer, it is as old as the last heartbeat. Any thread.</summary>
    public NodeCondition ConditionOf(NodeId node) =>
        node == _context.Self ? _localHealth.Condition : _peers.TryGetValue(node, out var peer) ? peer.Condition : NodeCondition.None;

    /// <summary>Whether a node has missed several heartbeats. It may be gone, although it still counts as alive. Any thread.</summary>
    /// <param name="sinceNs">Silence before this time (ns since boot) does not count, because a paused node sends again soon after it resumes.</param>
    public bool IsSilent(NodeId node, long sinceNs = 0) =>
        _peers.TryGetValue(node, out var peer) && _context.Clock.BootTimeNs - Math.Max(peer.LastContactNs, sinceNs) > SilentAfterBeats * IntervalNs;

    /// <summary>
    /// Returns the next hop towards a node: the node itself, or a relay if the link is cut in either direction. Returns none if there is no route. Any thread.
    /// </summary>
    public NodeId NextHopTo(NodeId node) => IsConnected(node) ? node : _relays.To(node);

    /// <summary>Whether heartbeats flow in both directions between this node and the given one. Any thread.</summary>
    public bool IsConnected(NodeId node) => node == _context.Self || _relays.IsConnected(node);

    /// <summary>Whether this node or a relay receives heartbeats from the node. Any thread.</summary>
    public bool IsReachable(NodeId node) => IsAlive(node) || !_relays.To(node).IsNone;

    /// <summary>
    /// Returns a partition's leader according to the last claim of a live node. This node need not have a replica. If its link to the leader is cut, the peers'
    /// reports name the leader. Any thread.
    /// </summary>
    public NodeId LeaderHint(PartitionId partition)
    {
        var status = _replicaMap.Find(partition)?.Status.Read();
        if (status is { Leader.IsNone: false } known && IsAlive(known.Leader)) return known.Leader;
        var claimed = _leaders.ClaimantOf(partition);
        return IsAlive(claimed) ? claimed : _relays.LeaderOf(partition);
    }

    public void Dispose()
    {
        lock (_stopGate) _stopped = true;
        _lane.Dispose();
    }

    /// <summary>Drops the item if this node is stopping.</summary>
    private void PostToLane(WorkItem item)
    {
        lock (_stopGate)
            if (!_stopped) _lane.Post(item);
    }

    private void Beat()
    {
        if (_stopped) return;
        var now = _context.Clock.BootTimeNs;
        SubtractOwnPause(now);
        foreach (var peer in _peers.Values) TakeDeferred(peer);

        // A heartbeat may have arrived since the clock was read, and its echo must not leave before it arrived.
        now = _context.Clock.BootTimeNs;
        foreach (var peer in _peers.Values) _failureDetector.Check(peer, now);
        SendIfDue(now);
        var wake = _nextSendNs;
        foreach (var peer in _peers.Values)
            if (peer.Alive) wake = Math.Min(wake, peer.LastContactNs + TimeoutNs);
        _lane.PostAfter(Math.Max(1_000_000, wake - now), _beat);
    }

    /// <summary>While this process was paused, it could not receive heartbeats. That time does not count against the peers.</summary>
    private void SubtractOwnPause(long now)
    {
        var pause = now - _lastBeatNs - IntervalNs;
        _lastBeatNs = now;
        if (pause < TimeoutNs / 4) return;
        foreach (var peer in _peers.Values) peer.SubtractPause(pause, now);
        _checkQuorum.SubtractPause(pause, now);
    }

    private void RemoveDepartedPeers()
    {
        var topology = _context.Topology;
        foreach (var peer in _peers.Values)
        {
            if (topology.Find(peer.Id) is not null) continue;
            _peers.Remove(peer);
            _leaders.DropClaims(peer.Id);
        }

        _context.Clock.SetMembers(topology.PresentCount, node => _peers.TryGetValue(node, out _));
    }

    private void SendIfDue(long now)
    {
        if (now < _nextSendNs) return;
        _nextSendNs = now + IntervalNs;
        _context.Clock.Recompute();
        _localHealth.Examine(now);
        foreach (var peer in _peers.Values) peer.SlownessMs = _balancer.FitnessOf(peer).SlownessBeside(_localHealth.Fitness);
        SendToAll(now);
        _checkQuorum.Check(now);
        _leaders.Rebalance(now);
        foreach (var shard in _replicaMap.Shards) shard.Post(ShardEvent.Tick);
        Ticked?.Invoke();
    }

    private long? SyncNsOf(NodeId node) =>
        node == _context.Self ? _context.Load.SyncNs : Find(node) is { Alive: true } peer ? peer.SyncNs : null;

    private void SendEarly()
    {
        var now = _context.Clock.BootTimeNs;
        if (_lastSentNs + ShortestIntervalNs - now is > 0 and var wait)
        {
            _lane.PostAfter(wait, _sendEarly);
            return;
        }

        // The flag is cleared before the claims are read, so that a replica that becomes leader later asks for another heartbeat.
        Interlocked.Exchange(ref _isEarlySendPending, 0);
        SendToAll(now);
    }

    private void SendToAll(long now)
    {
        _lastSentNs = now;
        _leaders.Claim(now);
        _sender.SendToAll(now);
    }

    private void TakeDeferred(PeerState peer)
    {
        if (peer.HasDeferred) TakeNewest(peer);
    }

    private void TakeNewest(PeerState peer)
    {
        if (Find(peer.Id) != peer || peer.TakeNewest() is not { } heartbeat) return;
        var (boot, hadEcho) = (peer.Boot, peer.EchoedNs != 0);
        _receiver.Take(peer, heartbeat);

        // A node that has just started takes no writes until echoes have timed the other clocks. So the first two heartbeats get a reply at once.
        if (UpNs > 0 && (peer.Boot != boot || (!hadEcho && peer.EchoedNs != 0))) SendToAll(_context.Clock.BootTimeNs);
    }
}
