using System.Buffers;
using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Timelines;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>Hosts that run the production node and the daemon's membership code, in one simulated world with one network.</summary>
internal sealed class SimCluster : IDisposable
{
    public const string Directory = "/data";

    private readonly List<SimHost> _hosts = [];
    private readonly Dictionary<int, SimHost> _hostsById = [];

    /// <summary>Draws incarnations and boot numbers, so that they do not shift the world's own numbers.</summary>
    private readonly Prng _identities;

    /// <inheritdoc cref="SimCluster(ulong, int, int, NodeOptions)"/>
    public SimCluster(ulong seed, int nodes = 3, int partitions = 16, long blockCacheBytes = 128L << 20)
        : this(seed, nodes, partitions, SmallOptions with { BlockCacheBytes = blockCacheBytes })
    {
    }

    /// <summary>Starts nodes that get their first cluster file at once, so that a test knows their identities (<see cref="Member"/>).</summary>
    public SimCluster(ulong seed, int nodes, int partitions, NodeOptions options)
        : this(seed, options)
    {
        var members = Enumerable.Range(1, nodes).Select(Member).ToArray();
        var first = Topology.Form(1, partitions, members, level: FeatureLevel.Of(options.FeatureLevel));
        foreach (var member in members) Join(member.Id.Value, first);
    }

    /// <summary>Creates a world without hosts, for <see cref="SimKvctl.Bootstrap"/> or <see cref="AddHost(string)"/>.</summary>
    public SimCluster(ulong seed, NodeOptions options)
    {
        Options = options;
        World = new SimWorld(seed);
        Network = new SimNetwork(World);
        _identities = new Prng(seed ^ 0x1DE7_7177);
    }

    /// <summary>So small that a few hundred writes cause flushes, compactions and new segments.</summary>
    public static NodeOptions SmallOptions { get; } = new() { Shards = 1, WalSegmentBytes = 1 << 20, WalRetentionBytes = 4 << 20, MemTableBytes = 1 << 20 };

    /// <summary>The options of the nodes that start from now on.</summary>
    public NodeOptions Options { get; set; }

    /// <summary><see cref="SimDisk.HoldsPages"/> of the hosts that are added from now on.</summary>
    public bool HoldsPages { get; init; }

    /// <summary>The bandwidth of the WAL of each node that starts from now on. 0 = no limit.</summary>
    public int WalBytesPerSecond { get; set; }

    public SimWorld World { get; }

    /// <summary>Called with each new host, before its first process starts.</summary>
    public Action<SimHost>? HostAdded { get; set; }

    /// <summary>Called when a running node has stopped itself or was quarantined. The handler must end its process.</summary>
    public Action<int, Exception>? Failed { get; set; }

    /// <summary>Called when a host has lost power in the middle of an I/O call (<see cref="SimDisk.PowerCutAtStep"/>).</summary>
    public Action<SimHost>? PowerCut { get; set; }

    /// <summary>Says which hosts cannot exchange membership requests. Unlike <see cref="SimNetwork.Cut"/>, this works before they have ids.</summary>
    public Func<SimHost, SimHost, bool> AreSeparated { get; set; } = (_, _) => false;

    public SimNetwork Network { get; }

    /// <summary>The newest topology that any node has had. It is not set before the first node has opened.</summary>
    public Topology Topology { get; private set; } = null!;

    public List<string> Timeline { get; } = [];

    /// <summary>The times at which nodes opened their stores.</summary>
    public List<(ushort Node, long AtNs)> Starts { get; } = [];

    /// <summary>The previous members whose hosts have reported that the cluster has all their fast writes.</summary>
    public HashSet<ushort> HandedOver { get; } = [];

    /// <summary>The number of removed nodes whose processes have not ended yet.</summary>
    public int HandingOver => _hosts.Count(host => host.Process?.Lifecycle.State is LifecycleState.Retiring or LifecycleState.Stopping);

    public IReadOnlyList<SimHost> Hosts => _hosts;

    public IEnumerable<KvNode> Running => _hosts.Select(host => host.Node).OfType<KvNode>();

    /// <summary>The last lines of the timeline, for a test that fails.</summary>
    public string Told => string.Join('\n', Timeline.TakeLast(30));

    public KvNode this[int id] => HostOf(id).Node!;

    public static ClusterMember Member(int id) => new()
    {
        Id = new NodeId((ushort)id),
        Name = $"sim{id}",
        Address = $"sim{id}:7400",
        Incarnation = (ulong)id * 1000,
    };

    /// <param name="id">A present or previous member.</param>
    public SimHost HostOf(int id) => _hostsById[id];

    public SimHost? HostAt(string address) => _hosts.FindLast(host => host.Address == address);

    public SimClock ClockOf(int id) => HostOf(id).Clock;

    public SimDisk DiskOf(int id) => HostOf(id).Disk;

    public NodeScheduler SchedulerOf(int id) => HostOf(id).Scheduler;

    /// <summary>Returns why a host's process is quarantined, or an empty string.</summary>
    public string QuarantineOf(int id) => HostOf(id).Process?.Lifecycle.OwnQuarantineReason ?? "";

    public bool IsUp(int id) => _hostsById.GetValueOrDefault(id)?.Node?.Self.Value == id;

    /// <summary>Returns whether the newest topology names the node, and its host exists.</summary>
    public bool IsMember(int id) => _hostsById.ContainsKey(id) && Topology.Find(new NodeId((ushort)id)) is not null;

    public bool IsCut(SimHost a, SimHost b)
    {
        var (from, to) = (new NodeId((ushort)a.Id), new NodeId((ushort)b.Id));
        return AreSeparated(a, b) || Network.IsCut(from, to) || Network.IsCut(to, from);
    }

    /// <summary>Adds a host with an empty disk, and starts kvd there.</summary>
    public SimHost AddHost(string name)
    {
        var host = AddHost(name, $"{name}:7400");
        Start(host);
        return host;
    }

    /// <summary>Adds a host with an empty disk and a section [cluster], which is down.</summary>
    public SimHost AddHost(string name, StaticCluster configured) => AddHost(name, $"{name}:7400", configured);

    /// <inheritdoc cref="AddHost(string, StaticCluster)"/>
    public SimHost AddHost(string name, string address, StaticCluster configured)
    {
        var host = AddHost(name, address);
        host.Cluster = configured;
        return host;
    }

    /// <summary>Adds a host for a member of a topology that the test has made, and gives it the cluster file without an application.</summary>
    public void Join(int id, Topology topology)
    {
        var member = topology.Find(new NodeId((ushort)id))!;
        var host = _hostsById[id] = AddHost(member.Name, member.Address);
        host.Ids.Add(id);
        host.Disk.CreateDirectory(Directory);
        new NodeIdentity(member.Incarnation, Boot: 0).Successor(host.Disk, Directory, member.Incarnation);
        Start(host);
        var process = host.Process!;
        process.Enter(() => _ = process.Lifecycle.EnterAsync(Task.FromResult(new ClusterFile(topology, new byte[ClusterFile.SecretBytes]))));
        host.Node.ShouldNotBeNull(Told);
    }

    /// <summary>Starts kvd on a host that is down. The node may come up quarantined.</summary>
    /// <exception cref="Exception">The start failed, and the host is still down.</exception>
    /// <param name="opensForNs">The time between opening the store and contacting the peers.</param>
    public void Start(SimHost host, long opensForNs = 0)
    {
        var process = host.Process = new SimProcess(this, host);
        try
        {
            process.Start(_identities.Fork(), opensForNs);
        }
        catch
        {
            End(host, disk => disk.Kill());
            throw;
        }
    }

    /// <inheritdoc cref="Start"/>
    public void Restart(int id, long opensForNs = 0) => Start(HostOf(id), opensForNs);

    /// <summary>Cuts the power, also of a host that is down: what was not synced may be gone.</summary>
    public void Crash(SimHost host) => End(host, disk => disk.Crash());

    /// <inheritdoc cref="Crash(SimHost)"/>
    public void Crash(int id) => Crash(HostOf(id));

    /// <summary>kill -9: what was written stays in the page cache.</summary>
    public void Kill(int id) => End(HostOf(id), disk => disk.Kill());

    /// <summary>Puts another disk into a host that is down.</summary>
    public void PutDisk(int id, SimDisk disk) => HostOf(id).Disk = disk;

    /// <summary>Marks the directory of a host that is down as having lost acknowledged state, so that it starts in quarantine.</summary>
    public void MarkStateLost(int id) => NodeIdentity.Peek(DiskOf(id), Directory).MarkStateLost(DiskOf(id), Directory);

    /// <summary>Gives a running node a newer topology.</summary>
    public void Adopt(int id, Topology topology)
    {
        var process = HostOf(id).Process!;
        process.Enter(() => process.Lifecycle.Adopt(topology));
    }

    /// <summary>Gives a newer topology to every running node. The others ask for it when they have started.</summary>
    /// <param name="withinNs">Each node gets it at a random moment within this time.</param>
    public void Spread(Topology topology, long withinNs = 0)
    {
        Note(Topology = topology);
        foreach (var id in Running.Select(node => node.Self).Where(id => topology.Find(id) is not null).ToList())
        {
            if (withinNs == 0) Adopt(id.Value, topology);
            else World.After((long)(World.Random.NextUInt64() % (ulong)withinNs), () => Tell(id, topology));
        }
    }

    /// <summary>Records a topology that a node acts on, and finds the hosts of its members by their addresses.</summary>
    public void Note(Topology topology)
    {
        if (Topology is not null && topology.ClusterId != Topology.ClusterId) ForgetCluster();
        if (Topology is null || topology.Version > Topology.Version) Topology = topology;
        foreach (var member in topology.Members.Where(member => !member.IsVacant))
            if (HostAt(member.Address) is { } host && _hostsById.TryAdd(member.Id.Value, host)) host.Ids.Add(member.Id.Value);
    }

    /// <summary>Ends the process of a removed node, which has nothing left to hand over.</summary>
    public void OnRetired(SimProcess process)
    {
        if (process.Host.Process != process) return;
        HandedOver.Add(process.Lifecycle.Self.Value);
        End(process.Host, disk => disk.Kill());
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

    /// <summary>The group of each partition is what the topology wants, and no other node holds anything of it.</summary>
    public bool IsSettled() => Topology.Partitions.All(IsSettled);

    public bool IsSettled(PartitionId partition)
    {
        var wanted = WantedOf(partition);
        var holders = Running.Where(node => node.Storage.Find(partition) is not null).ToList();
        return holders.Select(node => node.Self).Order().SequenceEqual(wanted.Order())
            && holders.All(node => node.StatusOf(partition)?.Configuration is { IsJoint: false, Learners.IsEmpty: true } group
                && group.Voters.Select(voter => voter.Node).Order().SequenceEqual(wanted.Order()));
    }

    public bool EveryPartitionIsLed() => Enumerable.Range(0, Topology.PartitionCount).All(p =>
        Running.Count(n => n.StatusOf(new PartitionId((ushort)p))?.Read().Role == RaftRole.Leader) == 1
        && Running.All(n => !n.LeaderOf(new PartitionId((ushort)p)).IsNone));

    /// <summary>Runs the world until every partition has a primary that all nodes know, and then for some time.</summary>
    public SimCluster Led(long thenForNs = 0)
    {
        World.RunUntil(EveryPartitionIsLed, 10_000_000_000).ShouldBeTrue(string.Join('\n', Timeline));
        if (thenForNs > 0) World.RunFor(thenForNs);
        return this;
    }

    /// <summary>Sets how long a sync of the WAL takes on each node, from node 1 on.</summary>
    public SimCluster WithSyncs(params int[] ms)
    {
        for (var i = 0; i < ms.Length; i++) SchedulerOf(i + 1).SyncDelayNs = ms[i] * 1_000_000L;
        return this;
    }

    /// <summary>Sends a request to a node; the result is filled in when the reply comes.</summary>
    public SimReply Send(
        int node, FrameType type, byte[] body, long timeoutMs = 5_000, ClientAddress client = default, Author? author = null)
    {
        var reply = new SimReply();
        var deadlineNs = ClockOf(node).BootTimeNs + (timeoutMs * 1_000_000);
        var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = deadlineNs, Client = client, Author = author };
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
            body, mode, WriteKind.Put, Utf8(key), Utf8(value), condition: condition, requestId: id.Encoded.Span), timeoutMs);

    /// <summary>Asks what became of a write.</summary>
    public SimReply Ask(int node, IdempotencyId id, string key) =>
        Send(node, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Check, Utf8(key), default, requestId: id.Encoded.Span));

    public SimReply Delete(int node, string key, WriteMode mode = WriteMode.Strong, WriteCondition condition = default) =>
        Send(node, FrameType.Write, body => WriteRequest.Encode(body, mode, WriteKind.Delete, Utf8(key), default, condition: condition));

    public PartitionId PartitionOf(string key) => Topology.PartitionOf(Utf8(key));

    /// <summary>The node that leads a key's partition.</summary>
    public int LeaderOf(string key) => Running.First(n => n.StatusOf(PartitionOf(key))?.Read().Role == RaftRole.Leader).Self.Value;

    public SimReply Get(int node, string key, ReadConsistency consistency = ReadConsistency.Quorum) =>
        Send(node, FrameType.Get, body => GetRequest.Encode(body, consistency, Utf8(key)));

    /// <summary>Runs the world until the reply is there.</summary>
    public SimReply Await(SimReply reply, long withinMs = 20_000)
    {
        World.RunUntil(() => reply.IsDone, withinMs * 1_000_000);
        return reply;
    }

    public void Dispose()
    {
        TestFingerprints.Record(World);
        foreach (var host in _hosts)
        {
            host.Process?.Halt();
            host.Disk.SwitchOff();
            host.Process?.Dispose();
        }
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private SimHost AddHost(string name, string address)
    {
        var host = new SimHost(World, name, address, new SimDisk(World.Random.NextUInt64()) { HoldsPages = HoldsPages });
        _hosts.Add(host);
        HostAdded?.Invoke(host);
        return host;
    }

    /// <summary>The hosts have bootstrapped another cluster, whose ids begin at 1 again.</summary>
    private void ForgetCluster()
    {
        Topology = null!;
        _hostsById.Clear();
        foreach (var host in _hosts) host.Ids.Clear();
    }

    /// <summary>Delivers a topology as if another member had sent it.</summary>
    private void Tell(NodeId id, Topology topology)
    {
        if (!IsUp(id.Value)) return;
        var (node, from) = (this[id.Value], topology.Members.First(member => member.Id != id).Id);
        SchedulerOf(id.Value).Deliver(() => node.OnPeerFrame(from, PeerFrame.Topology, 0, topology.Encode()));
    }

    private void End(SimHost host, Func<SimDisk, SimDisk> disk)
    {
        if (host.Id != 0) Network.Detach(host.Node?.Self ?? new NodeId((ushort)host.Id));
        host.Process?.Halt();
        (var before, host.Disk) = (host.Disk, disk(host.Disk));
        before.SwitchOff();
        host.Process?.Dispose();
        host.Process = null;
    }
}
