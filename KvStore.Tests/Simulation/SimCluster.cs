using System.Buffers;
using System.Text.RegularExpressions;
using KvStore.Core.Io;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>Whole production nodes in one simulated world: a disk, a clock and a scheduler each, one network.</summary>
internal sealed class SimCluster : IDisposable
{
    public const string Directory = "/data";

    /// <summary>As long as kvd waits at most. It ends earlier if all requests are answered.</summary>
    private const long AnswersWithinNs = 3_000_000_000;

    private readonly Dictionary<NodeId, SimNode> _nodes = [];
    private readonly HashSet<KvNode> _removed = [];
    private readonly Topology _first;

    /// <param name="seed">Everything follows from it.</param>
    /// <param name="nodes">3 or more.</param>
    /// <param name="partitions">A power of two.</param>
    /// <param name="blockCacheBytes">0: every block that is read is forgotten at once.</param>
    public SimCluster(ulong seed, int nodes = 3, int partitions = 16, long blockCacheBytes = 128L << 20)
        : this(seed, nodes, partitions, SmallOptions with { BlockCacheBytes = blockCacheBytes })
    {
    }

    /// <param name="holdsPages"><see cref="SimDisk.HoldsPages"/> of all disks.</param>
    public SimCluster(ulong seed, int nodes, int partitions, NodeOptions options, bool holdsPages = false)
    {
        Options = options;
        World = new SimWorld(seed);
        Network = new SimNetwork(World);
        var members = Enumerable.Range(1, nodes).Select(Member).ToArray();
        Topology = _first = Topology.Form(1, partitions, members, level: options.FeatureLevel == 0 ? new FeatureLevel(0, "0.0") : null);
        foreach (var member in members)
        {
            _nodes.Add(member.Id, new SimNode(new SimDisk(World.Random.NextUInt64()) { HoldsPages = holdsPages }, member.Incarnation));
            Start(member.Id);
        }
    }

    /// <summary>So small that a few hundred writes bring about flushes, compactions and new segments.</summary>
    public static NodeOptions SmallOptions { get; } = new() { Shards = 1, WalSegmentBytes = 1 << 20, WalRetentionBytes = 4 << 20, MemTableBytes = 1 << 20 };

    /// <summary>What nodes start with from now on.</summary>
    public NodeOptions Options { get; set; }

    public SimWorld World { get; }

    /// <summary>Told when a node has found that it must stop. Its process ends with the call.</summary>
    public Action<int, Exception>? Failed { get; set; }

    /// <summary>Told when the power of a node went off in the middle of an I/O call (<see cref="SimDisk.PowerCutAtStep"/>).</summary>
    public Action<int>? PowerCut { get; set; }

    public SimNetwork Network { get; }

    /// <summary>The newest document. A node may have an older one.</summary>
    public Topology Topology { get; private set; }

    public List<string> Timeline { get; } = [];

    /// <summary>When each process of a node began.</summary>
    public List<(ushort Node, long AtNs)> Starts { get; } = [];

    /// <summary>Nodes that are no members any more, and whose fast writes the others have got.</summary>
    public HashSet<ushort> HandedOver { get; } = [];

    /// <summary>How many other such nodes there are.</summary>
    public int HandingOver { get; private set; }

    public KvNode this[int id] => _nodes[new NodeId((ushort)id)].Node!;

    public SimClock ClockOf(int id) => _nodes[new NodeId((ushort)id)].Clock!;

    public SimDisk DiskOf(int id) => _nodes[new NodeId((ushort)id)].Disk;

    public NodeScheduler SchedulerOf(int id) => _nodes[new NodeId((ushort)id)].Scheduler!;

    public IEnumerable<KvNode> Running => _nodes.Values.Where(n => n.Node is not null).Select(n => n.Node!);

    public static ClusterMember Member(int id) => new()
    {
        Id = new NodeId((ushort)id),
        Name = $"sim{id}",
        Address = $"sim{id}:7400",
        Incarnation = (ulong)id * 1000,
    };

    /// <summary>A new host gets the document that names it, and starts.</summary>
    public void Join(int id, Topology document)
    {
        var member = document.Find(new NodeId((ushort)id))!;
        var state = new SimNode(new SimDisk(World.Random.NextUInt64()), member.Incarnation);
        _nodes[member.Id] = state;
        Keep(state, document);
        Start(member.Id);
    }

    /// <summary>A node gets a newer document: on its disk first.</summary>
    public void Adopt(int id, Topology document)
    {
        var state = _nodes[new NodeId((ushort)id)];
        var older = state.Node!.Topology;
        if (older.Version >= document.Version) return;
        Keep(state, document);
        state.Node!.Adopt(document);
        foreach (var member in older.Members)
            if (document.Find(member.Id) is null) Network.CloseRemoved(new NodeId((ushort)id), member.Id);
    }

    /// <summary>Gives a newer document to every node that runs. The others ask for it when they have started.</summary>
    /// <param name="withinNs">Each node gets it at another moment.</param>
    public void Spread(Topology document, long withinNs = 0)
    {
        Topology = document;
        foreach (var id in Running.Select(node => node.Self).Where(id => document.Find(id) is not null).ToList())
        {
            if (withinNs == 0) Adopt(id.Value, document);
            else World.After((long)(World.Random.NextUInt64() % (ulong)withinNs), () => Tell(id, document));
        }
    }

    /// <summary>As if another member sent it.</summary>
    private void Tell(NodeId id, Topology document)
    {
        if (_nodes[id] is not { Node: { } node, Scheduler: { } scheduler }) return;
        scheduler.Deliver(() => node.OnPeerFrame(document.Members.First(member => member.Id != id).Id, PeerFrame.Topology, 0, document.Encode()));
    }

    public void Want(PartitionId partition, params int[] nodes) => Want(partition, 0, nodes);

    /// <summary>From now on these nodes are to hold a partition, the preferred one first.</summary>
    /// <param name="withinNs">See <see cref="Spread"/>.</param>
    public void Want(PartitionId partition, long withinNs, int[] nodes)
    {
        var wanted = Topology.Wanted.With((other, now) => other == partition ? [.. nodes.Select(node => new NodeId((ushort)node))] : now);
        Spread(Topology.Next(Topology.Members, wanted), withinNs);
    }

    public NodeId[] WantedOf(PartitionId partition) => [.. Topology.ReplicasOf(partition)];

    /// <summary>The group of each partition is what the document wants, and no other node holds anything of it.</summary>
    public bool IsSettled() => Topology.Partitions.All(IsSettled);

    public bool IsSettled(PartitionId partition)
    {
        var wanted = WantedOf(partition);
        var holders = Running.Where(node => node.Storage.Find(partition) is not null).ToList();
        return holders.Select(node => node.Self).Order().SequenceEqual(wanted.Order())
            && holders.All(node => node.StatusOf(partition)?.Configuration is { IsJoint: false, Learners.IsEmpty: true } group
                && group.Voters.Select(voter => voter.Node).Order().SequenceEqual(wanted.Order()));
    }

    private void Keep(SimNode state, Topology document)
    {
        state.Disk.CreateDirectory(Directory);
        new ClusterFile(document, new byte[ClusterFile.SecretBytes]).Write(state.Disk, Directory);
        if (document.Version > Topology.Version) Topology = document;
    }

    public bool EveryPartitionIsLed() => Enumerable.Range(0, Topology.PartitionCount).All(p =>
        Running.Count(n => n.StatusOf(new PartitionId((ushort)p))?.Read().Role == Core.Raft.RaftRole.Leader) == 1
        && Running.All(n => !n.LeaderOf(new PartitionId((ushort)p)).IsNone));

    /// <summary>Goes on until every partition has a primary that all nodes know, and then for some time.</summary>
    public SimCluster Led(long thenForNs = 0)
    {
        World.RunUntil(EveryPartitionIsLed, 10_000_000_000).ShouldBeTrue(string.Join('\n', Timeline));
        if (thenForNs > 0) World.RunFor(thenForNs);
        return this;
    }

    public bool IsUp(int id) => _nodes.TryGetValue(new NodeId((ushort)id), out var state) && state.Node is not null;

    /// <summary>Whether the newest document names the node, and its host is there.</summary>
    public bool IsMember(int id) => new NodeId((ushort)id) is var node && _nodes.ContainsKey(node) && Topology.Find(node) is not null;

    /// <summary>Starts a node on its disk.</summary>
    /// <exception cref="Exception">It could not open its data directory. Then it is down.</exception>
    /// <param name="id">Which.</param>
    /// <param name="opensForNs">How long its store and log are open before it begins to speak to others.</param>
    public void Start(NodeId id, long opensForNs = 0)
    {
        var state = _nodes[id];
        state.Boot += 1UL << 32;
        Starts.Add((id.Value, World.NowNs));
        var scheduler = state.Scheduler = new NodeScheduler(World);
        scheduler.PowerCut = () =>
        {
            PowerCut?.Invoke(id.Value);
            return PowerCut is not null;
        };
        scheduler.Fatal = cause =>
        {
            OnFatal(id, scheduler, cause);
            return Failed is not null;
        };
        var seams = new NodeSeams(
            state.Disk, state.Clock ??= new SimClock(World), state.Scheduler, Network.For(id), new Log(this, id), new DeafObserver(),
            World.Random.Fork(), cause => OnFatal(id, scheduler, cause));
        var document = ClusterFile.Read(state.Disk, Directory)?.Topology ?? _first;
        try
        {
            state.Node = KvNode.Open(seams, Options, new NodeIdentity(state.Incarnation, state.Boot, state.HasData), id, document, Directory);
        }
        catch
        {
            state.Scheduler.Kill();
            throw;
        }

        state.HasData = true;
        state.Node.Learned = newer =>
        {
            if (newer.Find(id) is not null) Adopt(id.Value, newer);
            else OnRemoved(id);
        };
        if (opensForNs > 0) World.RunFor(opensForNs);
        state.Node.Start();
        Network.Attach(id, state.Node, state.Scheduler, seams.Fatal);
    }

    /// <summary>Power cut: what was not synced may be gone. Of a node that is down as well.</summary>
    public void Crash(int id) => End(id, disk => disk.Crash());

    /// <summary>kill -9: what was written stays in the page cache.</summary>
    public void Kill(int id) => End(id, disk => disk.Kill());

    /// <summary>Somebody puts another disk into a host that is down.</summary>
    public void PutDisk(int id, SimDisk disk) => _nodes[new NodeId((ushort)id)].Disk = disk;

    /// <summary>
    /// An operator rescues the cluster. Nodes that are down, and not lost, stand still: they go on if they have something that the others lack. Such a
    /// node has another id then.
    /// </summary>
    /// <param name="lost">Their disks are gone.</param>
    public ForcedRecoveryPlan ForceRecovery(params int[] lost)
    {
        var survivors = _nodes.Where(node => Topology.Find(node.Key) is not null && !lost.Contains(node.Key.Value)).ToDictionary(node => node.Value, node => node.Value.Node is { } running
            ? running.WhatIsLeft()
            : WhatIsLeftOn(node.Value));
        var plan = ForcedRecoveryPlan.Make([.. survivors.Values], [.. lost.Select(id => Topology.NameOf(new NodeId((ushort)id)))], () => World.Random.NextUInt64() | 1, (ulong)World.NowNs / 1_000_000);
        if (plan.Partitions.IsEmpty) return plan;
        var old = Topology;
        Topology = plan.Topology;
        foreach (var (state, survivor) in survivors)
        {
            var before = old.Members.First(member => member.Incarnation == survivor.Incarnation);
            var after = plan.Topology.Members.First(member => member.Name == before.Name);
            var order = plan.OrderFor(survivor, new byte[ClusterFile.SecretBytes]);
            if (state.Node is null && after.Id == before.Id) continue;
            if (state.Node?.IsConcernedBy(order) == false)
            {
                Adopt(before.Id.Value, plan.Topology);
                continue;
            }

            if (state.Node is not null) Kill(before.Id.Value);
            order.Write(state.Disk, Directory);
            new NodeIdentity(state.Incarnation, state.Boot, state.HasData).Successor(state.Disk, Directory, state.Incarnation);
            ForcedRecoveryOrder.Finish(state.Disk, Directory, () => Dormant(state));
            _nodes.Remove(before.Id);
            _nodes.Add(after.Id, new SimNode(state.Disk, after.Incarnation) { Boot = state.Boot, HasData = after.Id == before.Id, Clock = state.Clock });
            Start(after.Id);
            foreach (var prefix in DataReset.FormerLogs(state.Disk, Directory)) HandOver(state.Disk, prefix);
        }

        return plan;
    }

    /// <summary>As a host does whose node is no member any more: the others get the fast writes that only its log may have.</summary>
    /// <param name="disk">Nobody writes to this log.</param>
    public void HandOver(SimDisk disk, string prefix = "")
    {
        HandingOver++;
        Read();

        void Read()
        {
            try
            {
                Continue(OldWalWrites.Read(disk, $"{Directory}/{DataDirectoryInspection.LogName}", prefix));
            }
            catch (DiskException) when (!disk.IsOff)
            {
                World.After(1_000_000_000, Read); // As a host does, until its disk is better.
            }
        }

        void Continue(OldWalWrites writes)
        {
            foreach (var partition in writes.Partitions)
            {
                if (disk.IsOff || writes.Next(partition) is not var (message, _)) continue;
                if (Running.FirstOrDefault(node => node.StatusOf(partition)?.Read().Role == Core.Raft.RaftRole.Leader) is not { } primary) continue;
                SchedulerOf(primary.Self.Value).Deliver(() => writes.OnMerged(partition, primary.Coordinator.MergeFormer(writes.Node, message)()));
            }

            if (writes.Count > 0 && !disk.IsOff)
            {
                World.After(50_000_000, () => Continue(writes));
                return;
            }

            HandingOver--;
            if (writes.Count == 0 && writes.Corruption is null) HandedOver.Add(writes.Node.Value);
            if (writes.Count == 0) EndWaiting(writes.Node.Value);
        }
    }

    /// <summary>Nothing is left of a former member. It says so until somebody knows it.</summary>
    private void EndWaiting(ushort former)
    {
        SimReply? reply = null;
        if (Running.FirstOrDefault(node => Topology.Find(node.Self) is not null)?.Self.Value is { } member)
            SchedulerOf(member).Deliver(() => reply = SendChange(member, new ChangeRequest.Forget(former), timeoutMs: 2_000));
        World.After(AnswersWithinNs, () =>
        {
            if (reply is not { IsDone: true, Error: null or { Code: KvError.InvalidRequest } }) EndWaiting(former);
        });
    }

    private Survivor WhatIsLeftOn(SimNode state) =>
        new(state.Incarnation, ClusterFile.Read(state.Disk, Directory)?.Topology ?? _first, IsQuarantined: true, OfflineReplicas.LookAt(state.Disk, Directory));

    private OfflineReplicas Dormant(SimNode state) => new(state.Disk, Directory, Options, new NodeScheduler(World), state.Clock!);

    private void End(int id, Func<SimDisk, SimDisk> disk)
    {
        var state = _nodes[new NodeId((ushort)id)];
        Network.Detach(new NodeId((ushort)id));
        state.Scheduler!.Kill();
        (var before, state.Disk) = (state.Disk, disk(state.Disk));
        before.SwitchOff();
        state.Node?.Abandon();
        state.Node = null;
    }

    /// <summary>As kvd does it: its process takes no more requests, answers those that it has taken, and ends.</summary>
    private void OnRemoved(NodeId id)
    {
        if (_nodes[id].Node is not { } node || !_removed.Add(node)) return;
        node.Leave();
        World.After(AnswersWithinNs, () =>
        {
            if (!_nodes.TryGetValue(id, out var state) || (state.Node is not null && state.Node != node)) return; // It has started again, and hears it again.
            Kill(id.Value);
            HandOver(state.Disk);
        });
    }

    private void OnFatal(NodeId id, NodeScheduler scheduler, Exception cause)
    {
        if (cause is RemovedException)
        {
            OnRemoved(id);
            return;
        }

        Timeline.Add($"{World.NowNs / 1_000_000} ms {id} fatal: {cause}");
        if (Failed is null) return;
        scheduler.Kill();
        World.After(0, () =>
        {
            if (_nodes[id].Scheduler == scheduler) Failed(id.Value, cause);
        });
    }

    public void Restart(int id, long opensForNs = 0) => Start(new NodeId((ushort)id), opensForNs);

    /// <summary>Sends a request to a node; the result is filled in when the reply comes.</summary>
    public SimReply Send(int node, FrameType type, byte[] body, long timeoutMs = 5_000, ClientAddress client = default)
    {
        var reply = new SimReply();
        var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = World.NowNs + (timeoutMs * 1_000_000), Client = client };
        new RequestFrame { Type = type, Body = body, Context = context }.SubmitTo(this[node].Coordinator);
        return reply;
    }

    /// <param name="encode">Writes the body.</param>
    public SimReply Send(int node, FrameType type, Action<IBufferWriter<byte>> encode, long timeoutMs = 5_000, ClientAddress client = default)
    {
        var body = new ArrayBufferWriter<byte>();
        encode(body);
        return Send(node, type, body.WrittenSpan.ToArray(), timeoutMs, client);
    }

    /// <summary>Asks a node for a change of the cluster.</summary>
    public SimReply SendChange(int node, ChangeRequest change, long timeoutMs = 10_000) =>
        Send(node, FrameType.ChangeTopology, change.Encode, timeoutMs);

    public SimReply Put(
        int node, string key, string value, WriteMode mode = WriteMode.Strong, long timeoutMs = 5_000, WriteCondition condition = default,
        IdempotencyId id = default) =>
        Send(node, FrameType.Write, body => WriteRequest.Encode(
            body, mode, WriteKind.Put, System.Text.Encoding.UTF8.GetBytes(key), System.Text.Encoding.UTF8.GetBytes(value), condition: condition, requestId: id.Encoded.Span), timeoutMs);

    /// <summary>Asks what became of a write.</summary>
    public SimReply Ask(int node, IdempotencyId id, string key) =>
        Send(node, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Check, System.Text.Encoding.UTF8.GetBytes(key), default, requestId: id.Encoded.Span));

    public SimReply Delete(int node, string key, WriteMode mode = WriteMode.Strong, WriteCondition condition = default) =>
        Send(node, FrameType.Write, body => WriteRequest.Encode(body, mode, WriteKind.Delete, System.Text.Encoding.UTF8.GetBytes(key), default, condition: condition));

    public PartitionId PartitionOf(string key) => Topology.PartitionOf(System.Text.Encoding.UTF8.GetBytes(key));

    /// <summary>The node that leads a key's partition.</summary>
    public int LeaderOf(string key) => Running.First(n => n.StatusOf(PartitionOf(key))?.Read().Role == Core.Raft.RaftRole.Leader).Self.Value;

    public SimReply Get(int node, string key, ReadConsistency consistency = ReadConsistency.Quorum) =>
        Send(node, FrameType.Get, body => GetRequest.Encode(body, consistency, System.Text.Encoding.UTF8.GetBytes(key)));

    /// <summary>The last lines of the story, for a test that fails.</summary>
    public string Told => string.Join('\n', Timeline.TakeLast(30));

    /// <summary>Runs the world until the reply is there.</summary>
    public SimReply Await(SimReply reply, long withinMs = 20_000)
    {
        World.RunUntil(() => reply.IsDone, withinMs * 1_000_000);
        return reply;
    }

    public void Dispose()
    {
        foreach (var state in _nodes.Values)
        {
            state.Scheduler?.Kill();
            state.Disk.SwitchOff();
            state.Node?.Abandon();
        }
    }

    private sealed class SimNode(SimDisk disk, ulong incarnation)
    {
        public SimDisk Disk { get; set; } = disk;

        public ulong Incarnation { get; } = incarnation;

        public ulong Boot { get; set; }

        public bool HasData { get; set; }

        public SimClock? Clock { get; set; }

        public NodeScheduler? Scheduler { get; set; }

        public KvNode? Node { get; set; }
    }

    private sealed class Log(SimCluster cluster, NodeId id) : INodeLog
    {
        /// <summary>n3, but not the end of a revision (7.318@1764000000123.0.n1).</summary>
        private static readonly Regex s_nodeNumber = new(@"(?<![\w.])n\d+\b");

        public void Info(string message)
        {
            // People know nodes by their names: a number in the log sends them to the wrong host.
            if (s_nodeNumber.IsMatch(message)) throw new InvalidOperationException($"a node's number in the log: {message}");
            cluster.Timeline.Add($"{cluster.World.NowNs / 1_000_000} ms {id} {message}");
        }

        public void Warn(string message) => Info("WARN " + message);
    }
}
