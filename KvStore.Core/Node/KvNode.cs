using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.Moves;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Gc;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Retention;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.ServiceReports.Requests;
using KvStore.Core.Node.Snapshots;
using KvStore.Core.Node.Transport;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node;

/// <summary>
/// One node of a cluster: storage engine, WAL, replicas, heartbeats, background services, and the coordinator for requests. It opens with a data directory and
/// a topology, and reaches the outside world only through its <see cref="NodeSeams"/>.
/// </summary>
internal sealed class KvNode : IPeerListener, IDisposable
{
    /// <summary>The number of gets that may wait for the disk at once. A disk serves parallel reads faster than sequential ones.</summary>
    private const int ClientReadThreads = 8;

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    private readonly NodeSeams _seams;
    private readonly NodeContext _context;
    private readonly FeedTable _feeds;
    private readonly Shard[] _shards;
    private readonly ReplicaMap _replicaMap;
    private readonly ReplicaLifecycle _replicas;
    private readonly OrphanStore _orphans;
    private readonly Heartbeats _heartbeats;
    private readonly HealthReporter _health;
    private readonly PeerWatermarks _watermarks;
    private readonly GroupConfigSync _groupConfigs;
    private readonly ReplicaMover _mover;
    private readonly TopologyGossip _topologyGossip;
    private readonly SnapshotTransfer _snapshotTransfer;
    private readonly RetainedWalLoader _history;
    private readonly Scrubber _scrubber;
    private readonly GcHorizonAdvancer _gcHorizons;
    private readonly FragmentReceiver _fragments;
    private readonly RaftInbox _raftInbox;
    private readonly StorageEngine _storage;
    private readonly WriteAheadLog _wal;
    private readonly TopologyController _controller;
    private readonly NodeServices _services;
    private readonly Lock _adopting = new();
    private bool _isStopped;

    private KvNode(NodeSeams seams, NodeOptions options, NodeIdentity identity, NodeId self, Topology topology, string directory)
    {
        _seams = seams;
        Identity = identity;
        _context = ContextOf(seams, options, identity, self, topology);
        _feeds = new FeedTable(_context, seams.Secret);
        _shards = [.. Enumerable.Range(0, options.Shards).Select(number => new Shard(_context, _feeds, number))];
        _replicaMap = new ReplicaMap(_shards, topology.PartitionCount, new VotePromises(_context));
        var events = new StorageEvents(_context, _replicaMap, seams.Fatal);
        var data = NodeData.Open(seams, options, new WalIdentity(topology.ClusterId, self, identity.Incarnation), topology, directory, events);
        (_storage, _wal, WalReport) = (data.Storage, data.Log, data.Report);
        events.Wal = _wal;
        _snapshotTransfer = new SnapshotTransfer(_context, identity.Starts << 32, _replicaMap, _wal.SetWanted, IsAlive, DefersSnapshot);
        _orphans = data.Orphans;
        _replicas = new ReplicaLifecycle(_context, _replicaMap, _storage, _wal, _snapshotTransfer, _orphans, seams.Random);
        events.Replicas = _replicas;
        foreach (var (partition, writes) in data.Detached.Lists) _replicaMap.ShardOf(partition).Adopt(partition, writes);
        foreach (var (id, replica) in data.Replicas) _replicas.Resume(id, replica, data.Detached);
        _history = new RetainedWalLoader(_context, _replicaMap, data.History);
        foreach (var shard in _shards) shard.Log.Attach(_wal);
        _watermarks = PeerWatermarks.Open(seams.FileSystem, directory, seams.Log);
        _heartbeats = new Heartbeats(_context, identity.Boot, _replicaMap, _wal, _watermarks, seams.Random.Fork());
        _health = new HealthReporter(
            _context, identity, _replicaMap, _wal, _heartbeats, _watermarks, () => DescribeTopology.Now(_context, _heartbeats), () => _mover!.Report,
            _orphans);
        _gcHorizons = new GcHorizonAdvancer(_context, _replicaMap, _heartbeats);
        _scrubber = new Scrubber(_context, _replicaMap, IsAlive, seams.Random.Fork(), ScrubTimes.Open(seams.FileSystem, directory));
        Coordinator = new Coordinator(_context, identity.Starts, _replicaMap, _heartbeats, _health, _scrubber, _gcHorizons);
        _groupConfigs = new GroupConfigSync(_context, identity.Incarnation, _replicaMap, _replicas, _heartbeats, seams.Fatal);
        _mover = new ReplicaMover(_context, _replicaMap, _heartbeats, _groupConfigs, _snapshotTransfer);
        _topologyGossip = new TopologyGossip(_context, _heartbeats, _replicaMap, _snapshotTransfer.Run, seams.Fatal);
        _controller = new TopologyController(Coordinator, _health);
        _fragments = new FragmentReceiver(seams.Transport, OnLargeFrame);
        _raftInbox = new RaftInbox(_shards);
        _context.LeaderChanged = OnLeaderChanged;
        _context.LogDiverged = OnLogDiverged;
        _context.LeaderOf = _heartbeats.LeaderHint;
        _context.SystemChanged = _topologyGossip.CheckRecord;
        _context.Fragments.Lost = OnLargeFrameLost;
        _services = new NodeServices(seams.Clock);
        RegisterServices(directory);
        _heartbeats.Ticked = _services.Tick;
        foreach (var partition in data.Abandoned) _replicas.DiscardLog(partition, data.Detached);
        events.OnOpened(); // From here on, the WAL wakes the shards.
        foreach (var held in _replicaMap.All) _wal.SetApplied(held.Id, held.Store.Durable.Index);
    }

    public NodeCounters Counters { get; } = new();

    /// <summary>The newest topology that this node has adopted.</summary>
    public Topology Topology => _context.Topology;

    /// <summary>
    /// The callback for a newer topology, which may no longer name this node. It must write the cluster file and then call <see cref="Adopt"/>. It runs on a
    /// thread that may block on the disk. Set it before <see cref="Start"/>.
    /// </summary>
    public Action<Topology> Learned { set => _topologyGossip.Learned = value; }

    public NodeIdentity Identity { get; }

    /// <summary>The cluster time, for clients' idempotency ids. It is 0 until most clocks are known, because the local clock may be wrong.</summary>
    public ulong TimeMs => _context.Clock.IsAgreed ? Coordinator.TimeMs : 0;

    public NodeId Self => _context.Self;

    public Coordinator Coordinator { get; }

    /// <summary>What recovery found in the WAL.</summary>
    public WalRecoveryReport WalReport { get; }

    public Lsn Recovered => WalReport.LastLsn;

    public StorageEngine Storage => _storage;

    public WriteAheadLog Wal => _wal;

    /// <summary>
    /// Opens the data directory and every replica in it. An empty directory gets the replicas that the first topology assigns to this node. The node sends
    /// nothing before <see cref="Start"/>.
    /// </summary>
    /// <exception cref="DiskException">The directory cannot be read or written.</exception>
    /// <exception cref="DurableStateLostException">The node has lost acknowledged state, its WAL is corrupt, or its WAL or store is missing.</exception>
    /// <exception cref="CorruptionException">The store is corrupt, so the node has lost acknowledged state.</exception>
    public static KvNode Open(NodeSeams seams, NodeOptions options, NodeIdentity identity, NodeId self, Topology topology, string directory)
    {
        if (identity.HasForgotten) throw new DurableStateLostException("another node knows of writes or votes that this one has lost");
        if (DataDirectoryInspection.Missing(seams.FileSystem, directory, identity) is { } missing) throw new DurableStateLostException(missing.What);
        StartReserve.Release(seams.FileSystem, directory);
        var node = new KvNode(seams, options, identity, self, topology, directory);
        StartReserve.Recreate(seams.FileSystem, directory);
        return node;
    }

    /// <summary>Begins to send and receive. Call this when the transport is up.</summary>
    public void Start()
    {
        _heartbeats.Start();
        _topologyGossip.CheckRecord();
    }

    /// <summary>
    /// Switches to a newer topology, which the caller has already made durable. An older one has no effect. If the topology places replicas on other nodes, the
    /// partitions' leaders move them. Any thread.
    /// </summary>
    /// <exception cref="TopologyException">The topology does not descend from the current one, or does not name this node.</exception>
    public void Adopt(Topology newer)
    {
        lock (_adopting)
        {
            var older = Topology;
            if (!newer.Replaces(older)) return;
            if (newer.Find(Self) is null) throw new TopologyException($"{older.NameOf(Self)} was removed from the cluster");
            _heartbeats.Adopt(newer);
            if (newer.Level.Number > older.Level.Number)
                _seams.Log.Info($"the upgrade is final: releases before {newer.Level.Release} can no longer run in this cluster");
            foreach (var member in newer.Members.Where(member => older.Find(member.Id) is null)) _seams.Log.Info($"{member.Name} has joined the cluster");
            foreach (var operation in newer.Operations.Where(operation => operation.IsOpen && operation.Id > older.Version))
                _seams.Log.Info($"operation {operation.Id} has begun: {operation.Title}");
            foreach (var member in older.Members.Where(member => newer.Find(member.Id) is null))
            {
                var hasSuccessor = newer.Members.Any(other => other.Name == member.Name);
                _seams.Log.Info(hasSuccessor ? $"the new {member.Name} has replaced node {member.Id.Value}" : $"{member.Name} was removed from the cluster");
                _topologyGossip.SendTo(member.Id);
            }
        }
    }

    public string? RefusalOf(NodeId peer, ulong boot, Lsn recovered) => _watermarks.RefusalOf(peer, _context.NameOf(peer), boot, recovered);

    public bool HasMet(NodeId peer, ulong boot) => _watermarks.HasAdmitted(peer, boot);

    /// <summary>Whether this node has ever admitted the peer.</summary>
    public bool HasMet(NodeId peer) => _watermarks.Knows(peer);

    public void OnRefused(KvError reason, string message) => _seams.Fatal(RefusedStart.CauseOf(reason, message, _context.NameOf(Self)));

    public void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
    {
        _heartbeats.OnContact(from);
        _services.Dispatch(from, type, requestId, body);
    }

    public void OnPeerLane(NodeId peer, PeerLane lane, bool up)
    {
        if (up) _context.Clock.OnPeerConnected();
        if (lane == PeerLane.Bulk && !up)
        {
            _snapshotTransfer.OnPeerLost(peer);
            _fragments.OnPeerLost(peer);
            _context.Fragments.OnPeerLost(peer);
        }

        // Until the new connection was up, the peer may have sent replies to the old one.
        if (lane == PeerLane.Bulk) Coordinator.Forwarder.OnBulkChanged(peer);
        if (lane != PeerLane.Log) return;
        if (!up) Coordinator.Forwarder.OnPeerLost(peer);
        foreach (var shard in _shards) shard.Post(ShardEvent.Peer(peer, up));
    }

    public void OnPeerGoodbye(NodeId peer)
    {
        _heartbeats.OnGoodbye(peer);
        Coordinator.Forwarder.OnPeerGoodbye(peer);
    }

    public bool IsAlive(NodeId node) => _heartbeats.IsAlive(node);

    /// <summary>The condition that a node reports about itself. The node may be this one. Any thread.</summary>
    public NodeCondition ConditionOf(NodeId node) => _heartbeats.ConditionOf(node);

    /// <inheritdoc cref="StatusReply.EtcdListen"/>
    public string EtcdListenOf(NodeId node) => node == Self ? _context.Options.EtcdListen : _heartbeats.Find(node)?.EtcdListen ?? "";

    public NodeId LeaderOf(PartitionId partition) => _heartbeats.LeaderHint(partition);

    /// <summary>The state of a partition for other threads. Null if this node does not hold it.</summary>
    public ReplicaStatus? StatusOf(PartitionId partition) => _replicaMap.Find(partition)?.Status;

    /// <summary>The replicas themselves. They belong to their shards, so only a simulation may use this, while nothing else runs.</summary>
    internal IEnumerable<Replica> Replicas => _shards.SelectMany(shard => shard.Partitions);

    public PartitionStore? StoreOf(PartitionId partition) => _replicaMap.Find(partition)?.Store;

    /// <summary>The number of partitions that this node leads.</summary>
    public int PrimaryCount => _replicaMap.All.Count(held => held.Status.Read().Role == RaftRole.Leader);

    /// <summary>Whether each local replica knows its primary.</summary>
    internal bool KnowsPrimaries => _replicaMap.All.All(held => held.Status.Read().Leader != default);

    /// <summary>The number of local replicas that are halted at a corrupt record or need a newer release.</summary>
    public int HaltedCount => _replicaMap.All.Count(held => held.Status.Halt is not null);

    /// <summary>When the oldest acknowledged fast write without a majority was acknowledged (ns since boot). 0 = there is none.</summary>
    public long OldestAtRiskNs
    {
        get
        {
            var oldest = 0L;
            foreach (var shard in _shards)
                if (shard.OldestAtRiskNs is var at && at != 0 && (oldest == 0 || at < oldest)) oldest = at;
            return oldest;
        }
    }

    /// <summary>Describes this node's replicas for a forced recovery.</summary>
    public Survivor WhatIsLeft() => Survivor.Of(Identity.Incarnation, Topology, _replicaMap, _storage, _orphans) with
    {
        LivePeers = [.. _heartbeats.Peers.Where(peer => peer.Alive).Select(peer => peer.Id.Value)],
    };

    /// <summary>Whether the order changes replicas of this node, so that it has to stop for it.</summary>
    public bool IsConcernedBy(ForcedRecoveryOrder order) =>
        order.Partitions.Any(partition => partition.Node == order.Self || _replicaMap.Find(partition.Partition) is not null);

    /// <summary>Returns this node's status report, which includes its view of its peers.</summary>
    public StatusReply Report() => _health.Report();

    /// <summary>Publishes why the peers refuse this node's new address. The reason is empty if the address has not changed.</summary>
    public void ReportAddressBlockedReason(string reason) => _context.AddressBlockedReason = reason;

    /// <summary>Publishes whether this node waits for its step in a rolling restart.</summary>
    public void AwaitRestart(bool isWaiting) => _context.AwaitsRestart = isWaiting;

    /// <inheritdoc cref="NodeContext.DefersFailback"/>
    internal void DeferFailback(bool defers) => _context.DefersFailback = defers;

    /// <summary>By how much this node's wall clock is ahead of the cluster's time, in ms.</summary>
    public int SkewMs => _heartbeats.SkewMs;

    /// <summary>The cluster's health according to this node and its live peers. Null before the first evaluation.</summary>
    public ClusterHealth? Health => _health.Health;

    /// <summary>Whether membership changes are possible as far as this node knows: the partition that stores the topology needs a majority.</summary>
    public bool CanChangeMembers => Health is not { } health
        || health.KeepsMajority(
            TopologyRecord.Partition.Value, health.Members.Where(member => member.IsMissing).Select(member => member.Member.Node).ToHashSet());

    /// <summary>Whether all local replicas have been up to date at least once since the start.</summary>
    public bool HasCaughtUp => _health.HasCaughtUp;

    /// <summary>
    /// Whether this node and its live peers are a quorum of most partitions. A preferred zone, or the nodes that remain
    /// after rebuilds, may be that without a majority of the members.
    /// </summary>
    internal bool ReachesMostQuorums => Topology.Wanted.HasMostQuorums(IsAlive);

    /// <summary>Whether this node and its live peers form a majority of the members.</summary>
    public bool ReachesMajority => Topology.Members is var members && members.Count(member => IsAlive(member.Id)) * 2 > members.Length;

    /// <inheritdoc cref="TopologyGossip.IsConfirmed"/>
    internal bool IsTopologyConfirmed => _topologyGossip.IsConfirmed();

    /// <summary>How far each peer is behind the partitions that this node leads, according to the shards.</summary>
    public IEnumerable<(NodeId Peer, ReplicationLag Lag)> ReplicationLag() => _heartbeats.Peers.Select(peer => (peer.Id, _replicaMap.LagOf(peer.Id)));

    /// <summary>
    /// Transfers leadership of all partitions to live replicas that do not lag, and tells the peers not to transfer any back. Returns whether this node still
    /// leads a partition that another node could take.
    /// </summary>
    public bool HandOver()
    {
        _context.Leaving = true;
        return new LeaderDrain(_context, _replicaMap, _heartbeats).HandOver();
    }

    /// <summary>Closes a replica although its group has not removed it. Only simulations use this.</summary>
    internal void CloseReplica(PartitionId partition) => _replicas.Close(partition, keepsData: false);

    /// <summary>
    /// Whether every event loop has run within the given time. If one has not, only a restart helps. A hanging disk does not count, because a restart would not
    /// fix it, and the node still serves what it has in memory.
    /// </summary>
    public bool IsLive(long withinNs) => _shards.All(shard => _seams.Clock.BootTimeNs - shard.LastSliceNs < withinNs);

    /// <summary>How long the WAL's oldest pending batch has waited for its sync, or 0 if nothing is pending.</summary>
    public long PendingSyncNs => _wal.PendingSyncNs(_context.NowNs);

    /// <summary>Refuses all new requests. Earlier ones still get their answers.</summary>
    public void Leave() => Coordinator.Leave();

    /// <summary>Stops the shards. After that, every request has its answer. Writes in the log without a result are unknown.</summary>
    public void Stop()
    {
        if (_isStopped) return;
        _isStopped = true;
        _heartbeats.Dispose();
        Coordinator.Leave();
        var stopped = new List<Task>();
        foreach (var shard in _shards)
        {
            var done = new TaskCompletionSource();
            shard.Post(ShardEvent.Stop(done.SetResult));
            stopped.Add(done.Task);
        }

        if (!Task.WaitAll([.. stopped], StopTimeout)) throw new TimeoutException("an event loop did not stop");
        Coordinator.Stop();
        Counters.Transfers.LogTo(_context.Log);
    }

    /// <summary>Stops the node and frees its resources. The memtables are flushed first, so that the next start has little to replay.</summary>
    public void Dispose()
    {
        Stop();
        _services.Dispose();
        FlushAll();
        _watermarks.Save();
        _wal.Dispose();
        _storage.Dispose();
        foreach (var shard in _shards)
            foreach (var partition in shard.Partitions) partition.Dispose();
    }

    private NodeContext ContextOf(NodeSeams seams, NodeOptions options, NodeIdentity identity, NodeId self, Topology topology)
    {
        var time = new ClusterTime(seams.Clock, topology.PresentCount, options.MaxClockSkewMs, options.TimeoutMs);
        return new NodeContext
        {
            Self = self,
            Topology = topology,
            Clock = time,
            Hlc = new HybridClock(time, self),
            Scheduler = seams.Scheduler,
            ColdReads = new WorkerPool(seams.Scheduler, "cold-reads", threads: 2),
            LargeEntries = new WorkerPool(seams.Scheduler, "large-entries", threads: 1),
            ClientReads = WorkerPool.ForReads(seams.Scheduler, "client-reads", ClientReadThreads, ClientReadThreads),
            LargeReads = new WorkerPool(seams.Scheduler, "large-reads", threads: 1),
            Scans = WorkerPool.ForReads(seams.Scheduler, "scans", options.Shards, Math.Max(options.Shards, ClientReadThreads)),
            LongScans = WorkerPool.ForReads(seams.Scheduler, "long-scans", options.Shards, options.Shards),
            LongWork = new WorkerPool(seams.Scheduler, "long-work", options.Shards),
            Changes = new WorkerPool(seams.Scheduler, "changes", threads: 1),
            LogReads = new WorkerPool(seams.Scheduler, "log-reads", threads: 1),
            Transport = seams.Transport,
            Fragments = new FragmentSender(
                seams.Transport, seams.Clock, identity.Starts << 32, options.MaxAppendBytes, options.QueueBytes(FragmentQueue.MaxBytes)),
            ForwardedMemory = new FairShares(options.QueueBytes(NodeContext.MaxForwardedBytes)),
            Counters = Counters,
            Options = options,
            Log = seams.Log,
            Observer = seams.Observer,
            Storage = () => _storage,
        };
    }

    /// <summary>Timers run in this order, and resources are disposed in it. The worker pools come last, because the services post work to them.</summary>
    private void RegisterServices(string directory)
    {
        _services.Handle([PeerFrame.Heartbeat], (from, _, _, body) => _heartbeats.Receive(from, body));
        _services.Handle([PeerFrame.Raft, PeerFrame.Merge, PeerFrame.Merged], (from, type, _, body) => _raftInbox.Take(from, type, body));

        _services.EveryHeartbeat(_context.Fragments.Tick);
        _services.Handle([PeerFrame.Fragment], (from, _, id, body) => _fragments.Receive(from, id, body));
        _services.Handle([PeerFrame.FragmentAck], (from, _, id, body) => _context.Fragments.OnAck(from, id, body));

        _services.EveryHeartbeat(Coordinator.Tick);
        _services.EveryHeartbeat(_feeds.Tick);
        _services.Handle([PeerFrame.Forward], (from, _, id, body) => Coordinator.Forwarder.OnForwarded(from, id, body));
        _services.Handle([PeerFrame.ForwardReply], (from, _, id, body) => Coordinator.Forwarder.OnForwardReply(from, id, body));

        _services.EveryHeartbeat(_snapshotTransfer.Tick);
        _services.Handle([PeerFrame.SnapshotBegin, PeerFrame.SnapshotPart, PeerFrame.SnapshotAck], _snapshotTransfer.Receive);
        _services.Own(_snapshotTransfer);

        _history.Register(_services);
        _mover.Register(_services);
        _scrubber.Register(_services, _snapshotTransfer.Run);
        _gcHorizons.Register(_services);
        new RetentionService(_context, _replicaMap, _heartbeats).Register(_services);
        new CacheTrimmer(_context).Register(_services);
        new SpaceReclaimer(_context, _replicaMap).Register(_services);
        new WalBudget(_context, _wal).Register(_services);
        FlushAfterReplay.Register(_services, _storage, WalReport.RecordsRead);
        _services.Every(NodeServices.SecondNs, () => Counters.Transfers.LogTo(_context.Log));
        _health.Register(_services);
        _groupConfigs.Register(_services);
        _replicas.Register(_services);
        _topologyGossip.Register(_services);
        _context.TicksAtStart = _replicaMap.NewestTicks;
        new DowntimeJumps(_context, _seams.FileSystem, directory, (long)_replicaMap.NewestMs, _snapshotTransfer.Run)
            .Register(_services);
        _controller.Register(_services);
        Coordinator.ServiceReports.Register(_services);
        new ReportCatchUp(Coordinator).Register(_services);
        _services.EveryHeartbeat(() => _watermarks.Tick(_context.NowNs, _snapshotTransfer.Run));

        _services.Own(_context.ColdReads, _context.ClientReads, _context.LargeReads, _context.Scans, _context.LongWork, _context.Changes);
        _services.Own(Coordinator.Exports, _context.LogReads, _context.LongScans, _context.LargeEntries);
    }

    private void FlushAll()
    {
        try
        {
            _storage.FlushAll();
        }
        catch (IOException cause) when (cause is DiskException { IsDiskFull: true } or WalFailedException)
        {
            _seams.Log.Warn($"cannot flush the memtables at shutdown; the next start replays them from the WAL: {cause.Message}");
        }
    }

    /// <summary>Frees only what the end of a process frees. For simulations, which kill a node while the process continues.</summary>
    internal void Abandon()
    {
        _storage.Dispose();
        foreach (var replica in Replicas) replica.Dispose();
    }

    private void OnLargeFrame(NodeId from, PeerFrame type, ulong requestId, PooledBytes frame)
    {
        if (type is PeerFrame.Forward or PeerFrame.ForwardReply) Coordinator.Forwarder.OnLargeFrame(from, type, requestId, frame);
        else _raftInbox.TakeLarge(from, type, frame);
    }

    private bool DefersSnapshot(PartitionId partition, ReplicaId to) => _history.TryDefer(partition, to);

    private void OnLargeFrameLost(PeerFrame type, ulong requestId)
    {
        if (type == PeerFrame.Forward) Coordinator.Forwarder.OnForwardLost(requestId);
    }

    private void OnLogDiverged(PartitionId partition, NodeId other) => _seams.Fatal(new DivergedLogException(
        $"this node and {_context.NameOf(other)} have committed different writes in partition {partition.Value}, "
        + "because a member ran on an old copy of its data. Read docs/runbooks/old-copy.md#diverged-logs"));

    private void OnLeaderChanged(PartitionId partition)
    {
        Coordinator.OnLeaderChanged(partition);
        if (_replicaMap.Find(partition)?.Status.Read().Role == RaftRole.Leader) _heartbeats.SendSoon();
    }
}
