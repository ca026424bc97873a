using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.Rollback;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>
/// Says which nodes live, and which partitions they lead. One heartbeat between two nodes replaces those of all their partitions, so an idle
/// partition costs nothing. It has its own thread. Shards only hear about changes.
/// </summary>
internal sealed class Heartbeats : IDisposable
{
    private const int SilentAfterBeats = 3;

    /// <summary>
    /// The shortest time between two heartbeats to the same peer. When thousands of partitions get a primary at once, each heartbeat then reports
    /// many of them.
    /// </summary>
    private const long ShortestIntervalNs = 10_000_000;

    private readonly NodeContext _context;
    private readonly ILane _lane;
    private readonly ReplicaMap _replicaMap;
    private readonly LocalHealthCheck _self;
    private readonly LeaderBalancer _balancer;
    private readonly PeerTable _peers;
    private readonly RelayRoutes _relays;
    private readonly LeaderTable _leaders;
    private readonly FailureDetector _failureDetector;
    private readonly CheckQuorum _quorums;
    private readonly HeartbeatSender _sender;
    private readonly HeartbeatReceiver _receiver;
    private readonly WorkItem _beat;
    private readonly WorkItem _hurry;
    private long _lastBeatNs;
    private long _nextSendNs;
    private long _lastSentNs;
    private int _hurried;
    private long _startedNs;
    private long _ownSyncNs;
    private readonly Lock _stopGate = new();
    private volatile bool _stopped;

    public Heartbeats(NodeContext context, ulong boot, ReplicaMap replicaMap, WriteAheadLog log, PeerWatermarks marks, Prng random)
    {
        (_context, _replicaMap) = (context, replicaMap);
        _peers = new PeerTable(context.Self);
        _peers.Add(context.Topology, context.Clock.BootTimeNs);
        _self = new LocalHealthCheck(context, replicaMap.Shards, _peers, log);
        _balancer = new LeaderBalancer(context, replicaMap, _self, _peers, random);
        _relays = new RelayRoutes(context, _peers);
        _leaders = new LeaderTable(context, replicaMap, log, _peers, _balancer);
        _failureDetector = new FailureDetector(context, replicaMap, _leaders);
        _quorums = new CheckQuorum(context, replicaMap, _leaders, _peers);
        _sender = new HeartbeatSender(context, boot, replicaMap, log, _self, _peers, _leaders.Own);
        _receiver = new HeartbeatReceiver(context, boot, replicaMap, marks, _failureDetector, _leaders);
        _lane = context.Scheduler.CreateLane("heartbeat");
        _beat = new WorkItem(Beat);
        _hurry = new WorkItem(SendHurried);
        context.SyncNsOf = SyncNsOf;
    }

    private long TimeoutNs => _context.Options.TimeoutNs;

    private long IntervalNs => _context.Options.HeartbeatNs;

    /// <summary>Called on the heartbeats' thread at every beat.</summary>
    public Action? Ticked { get; set; }

    public IEnumerable<PeerState> Peers => _peers.Values;

    /// <summary>Null for a node that is no other member. Any thread.</summary>
    public PeerState? Find(NodeId node) => _peers.TryGetValue(node, out var peer) ? peer : null;

    /// <summary>Also finds a former member that may still have writes. Null if this node has never heard of it. Any thread.</summary>
    public PeerState? Recall(NodeId node) => _peers.Recall(node);

    /// <summary>For how long this node has spoken to the others. Any thread.</summary>
    public long UpNs => Volatile.Read(ref _startedNs) is > 0 and var started ? _context.Clock.BootTimeNs - started : 0;

    /// <summary>False just after the start. This node has then heard from nobody yet, which says nothing about the others. Any thread.</summary>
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

    /// <summary>From now on the node goes by another topology: it speaks to members that came, and forgets those that went. Any thread.</summary>
    public void Adopt(Topology newer)
    {
        _peers.Add(newer, _context.Clock.BootTimeNs);
        _context.Topology = newer;
        PostToLane(new WorkItem(ForgetWhoLeft));
    }

    /// <summary>Any byte from a peer. Any thread.</summary>
    public void Heard(NodeId from)
    {
        if (_peers.TryGetValue(from, out var peer)) peer.Heard(_context.Clock.BootTimeNs);
    }

    /// <summary>A peer said that it is stopping. It counts as down at once. Any thread.</summary>
    public void OnGoodbye(NodeId from) => PostToLane(new WorkItem(() =>
    {
        if (!_peers.TryGetValue(from, out var peer)) return;
        peer.Heard(0);
        _failureDetector.Check(peer, _context.Clock.BootTimeNs);
    }));

    /// <summary>
    /// A heartbeat arrived. Any thread. Each one contains everything that earlier ones said. So only the newest one of each peer waits to be read,
    /// and the reader never works on old ones.
    /// </summary>
    public void Receive(NodeId from, ReadOnlySpan<byte> body)
    {
        if (!_peers.TryGetValue(from, out var peer) || Heartbeat.TryDecode(body) is not { } heartbeat) return;
        if (peer.PutNewest(heartbeat)) PostToLane(new WorkItem(() => TakeNewest(peer)));
    }

    /// <summary>
    /// A replica here has become primary. Peers hear about it at once, but those of one shortest interval share a heartbeat. Any thread.
    /// </summary>
    public void Hurry()
    {
        if (Interlocked.Exchange(ref _hurried, 1) == 0) PostToLane(_hurry);
    }

    /// <summary>Whether a node counts as alive. This node always does. Any thread.</summary>
    public bool IsAlive(NodeId node) => node == _context.Self || (_peers.TryGetValue(node, out var peer) && peer.Alive);

    /// <summary>
    /// The condition of a node, according to itself. It may also be this node. What a peer says is as old as its latest heartbeat. Any thread.
    /// </summary>
    public NodeCondition ConditionOf(NodeId node) =>
        node == _context.Self ? _self.Condition : _peers.TryGetValue(node, out var peer) ? peer.Condition : NodeCondition.None;

    /// <summary>
    /// Whether nothing has come from a node for longer than heartbeats take. It may be gone, although it still counts as alive. Any thread.
    /// </summary>
    /// <param name="sinceNs">Silence before this time (ns since boot) does not count: a node that was paused is heard again a moment after it continues.</param>
    public bool IsSilent(NodeId node, long sinceNs = 0) =>
        _peers.TryGetValue(node, out var peer) && _context.Clock.BootTimeNs - Math.Max(peer.LastHeardNs, sinceNs) > SilentAfterBeats * IntervalNs;

    /// <summary>
    /// Where to send something for a node: to the node itself, or, if the link to it is cut in one direction or both, to a node that hears it. None if
    /// there is none. Any thread.
    /// </summary>
    public NodeId WayTo(NodeId node) => IsInTouch(node) ? node : _relays.To(node);

    /// <summary>Whether a node is heard, and hears this one. Any thread.</summary>
    public bool IsInTouch(NodeId node) => node == _context.Self || _relays.IsInTouch(node);

    /// <summary>Whether this node or another one hears the node. Any thread.</summary>
    public bool IsReachable(NodeId node) => IsAlive(node) || !_relays.To(node).IsNone;

    /// <summary>
    /// The primary of a partition, according to the last claim of a live node. This node need not hold the partition. If it does not hear the
    /// primary, the other nodes say who it is. Any thread.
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

    /// <summary>If this node is stopping, late news is dropped.</summary>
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
        foreach (var peer in _peers.Values) _failureDetector.Check(peer, now);
        SendIfDue(now);
        var wake = _nextSendNs;
        foreach (var peer in _peers.Values)
            if (peer.Alive) wake = Math.Min(wake, peer.LastHeardNs + TimeoutNs);
        _lane.PostAfter(Math.Max(1_000_000, wake - now), _beat);
    }

    /// <summary>While this process was stopped it heard nobody. That says nothing about the others.</summary>
    private void SubtractOwnPause(long now)
    {
        var pause = now - _lastBeatNs - IntervalNs;
        _lastBeatNs = now;
        if (pause < TimeoutNs / 4) return;
        foreach (var peer in _peers.Values) peer.SubtractPause(pause, now);
        _quorums.SubtractPause(pause, now);
    }

    private void ForgetWhoLeft()
    {
        var topology = _context.Topology;
        foreach (var peer in _peers.Values)
        {
            if (topology.Find(peer.Id) is not null) continue;
            _peers.Remove(peer);
            _leaders.Lose(peer.Id);
        }

        _context.Clock.Follow(topology.Members.Length, node => _peers.TryGetValue(node, out _));
    }

    private void SendIfDue(long now)
    {
        if (now < _nextSendNs) return;
        _nextSendNs = now + IntervalNs;
        _context.Clock.Look();
        _self.Examine(now);
        Volatile.Write(ref _ownSyncNs, _self.Fitness.SyncNs);
        foreach (var peer in _peers.Values) peer.SlownessMs = peer.Fitness.SlownessBeside(_self.Fitness);
        SendToAll(now);
        _quorums.Check(now);
        _leaders.HandOver(now);
        foreach (var shard in _replicaMap.Shards) shard.Post(ShardEvent.Tick);
        Ticked?.Invoke();
    }

    private long? SyncNsOf(NodeId node) => node == _context.Self ? Volatile.Read(ref _ownSyncNs) : Find(node) is { Alive: true } peer ? peer.SyncNs : null;

    private void SendHurried()
    {
        var now = _context.Clock.BootTimeNs;
        if (_lastSentNs + ShortestIntervalNs - now is > 0 and var wait)
        {
            _lane.PostAfter(wait, _hurry);
            return;
        }

        // This comes before the claims are read. Whoever becomes primary later asks for another heartbeat.
        Interlocked.Exchange(ref _hurried, 0);
        SendToAll(now);
    }

    private void SendToAll(long now)
    {
        _lastSentNs = now;
        _leaders.Claim(now);
        _sender.SendToAll(now);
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
