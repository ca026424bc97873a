using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>What the members report, as far as a change must know it: where the data is, and who is up.</summary>
internal sealed record ClusterView
{
    /// <summary>The cluster's time, in milliseconds since the Unix epoch.</summary>
    public required ulong NowMs { get; init; }

    /// <summary>The members that have not reported: they are down, or have just come up.</summary>
    public IReadOnlyCollection<NodeId> Down { get; init; } = [];

    /// <summary>How long each member has sent no heartbeats, or 0 if it is up. Nothing is known about a member that is missing here.</summary>
    public IReadOnlyDictionary<NodeId, ulong> SilentMs { get; init; } = new Dictionary<NodeId, ulong>();

    /// <summary>How long the cluster waits for a member that is down.</summary>
    public ulong TimeoutMs { get; init; }

    /// <summary>How long the cluster waits for the fast writes of a removed node. Tombstones are kept for as long.</summary>
    public ulong TombstoneMs { get; init; } = ulong.MaxValue;

    /// <summary>
    /// The voters of each partition that is not where the topology wants it, including those that are just being replaced. All others are there.
    /// </summary>
    public IReadOnlyDictionary<PartitionId, NodeId[]> Unsettled { get; init; } = new Dictionary<PartitionId, NodeId[]>();

    /// <summary>The new and the old voters of each partition whose configuration is joint. Such a partition needs a majority of both.</summary>
    public IReadOnlyDictionary<PartitionId, NodeId[][]> Joint { get; init; } = new Dictionary<PartitionId, NodeId[][]>();

    /// <summary>Whether all members that are up act on the newest topology. Others may report where an older one wanted the data.</summary>
    public bool IsCurrent { get; init; } = true;

    /// <summary>The partitions that no live leader with the newest topology reports. It is not known whether their replicas are in place.</summary>
    public IReadOnlySet<PartitionId> Unreported { get; init; } = new HashSet<PartitionId>();

    /// <summary>Whether every partition is where it should be.</summary>
    public bool IsSettled => Unsettled.Count == 0 && Unreported.Count == 0;

    /// <summary>The partitions that no node claims to lead. It is not known where their data is.</summary>
    public IReadOnlySet<PartitionId> WithoutPrimary { get; init; } = new HashSet<PartitionId>();

    /// <summary>The members that say that they hold no replica, not even a stale one, and no write that only they have.</summary>
    public IReadOnlyCollection<NodeId> Empty { get; init; } = [];

    /// <summary>The feature levels that the members' programs have.</summary>
    public IReadOnlyDictionary<NodeId, byte> Levels { get; init; } = new Dictionary<NodeId, byte>();

    /// <summary>The members that still run the program from before an upgrade.</summary>
    public IReadOnlyCollection<NodeId> AwaitRestart { get; init; } = [];

    /// <summary>How large a replica is on average.</summary>
    public long ReplicaBytes { get; init; }

    /// <summary>How large one replica of each partition is. A partition is missing if no primary of a recent release reports it.</summary>
    internal IReadOnlyDictionary<PartitionId, long> Sizes { get; init; } = new Dictionary<PartitionId, long>();

    /// <summary>The free disk space of each member above its reserve, if that is known.</summary>
    internal IReadOnlyDictionary<NodeId, long> SpareBytes { get; init; } = new Dictionary<NodeId, long>();

    /// <summary>The size of each member's store.</summary>
    internal IReadOnlyDictionary<NodeId, long> DataBytes { get; init; } = new Dictionary<NodeId, long>();

    /// <summary>For how long each member has been up and healthy without a break. 0 or missing = it is not.</summary>
    internal IReadOnlyDictionary<NodeId, ulong> HealthyMs { get; init; } = new Dictionary<NodeId, ulong>();

    /// <param name="topology">The newest topology.</param>
    /// <param name="reports">The reports of all members that are up.</param>
    /// <param name="nowMs">See <see cref="NowMs"/>.</param>
    public static ClusterView Of(Topology topology, IReadOnlyCollection<StatusReply> reports, ulong nowMs)
    {
        var all = Enumerable.Range(0, topology.PartitionCount);
        var withoutPrimary = all.Where(i => !reports.Any(report => report.LeaderOf(i) == report.Node)).ToHashSet();
        var led = new HashSet<int>();

        // Several nodes may speak for a partition if one has just taken over, or if it has no primary. The newest voters count.
        var moves =
            reports.SelectMany(report => report.Moves.Where(move => report.LeaderOf(move.Partition) == report.Node || withoutPrimary.Contains(move.Partition)));
        var newest = new Dictionary<PartitionId, PartitionMove>();
        foreach (var move in moves.OrderBy(move => move.VotersIndex)) newest[new PartitionId(move.Partition)] = move;
        foreach (var report in reports.Where(report => report.TopologyVersion >= topology.Version))
            led.UnionWith(all.Where(i => report.LeaderOf(i) == report.Node));

        return new ClusterView
        {
            WithoutPrimary = withoutPrimary.Select(i => new PartitionId((ushort)i)).ToHashSet(),
            NowMs = nowMs,
            Down = [.. topology.Members.Select(member => member.Id).Where(node => !reports.Any(report => report.Node == node.Value))],
            Unsettled = newest.ToDictionary(move => move.Key, move => Nodes(move.Value.Voters.Union(move.Value.VotersOutgoing))),
            Joint = newest.Where(move => move.Value.VotersOutgoing.Count > 0)
                .ToDictionary(move => move.Key, move => (NodeId[][])[Nodes(move.Value.Voters), Nodes(move.Value.VotersOutgoing)]),
            IsCurrent = reports.All(report => report.TopologyVersion >= topology.Version),
            Unreported = all.Where(i => !led.Contains(i)).Select(i => new PartitionId((ushort)i)).ToHashSet(),
            Empty = [.. reports.Where(report => report is { Replicas: 0, StaleReplicas: 0, DetachedWrites: 0 })
                .Select(report => new NodeId(report.Node))],
            Levels = reports.DistinctBy(report => report.Node).ToDictionary(report => new NodeId(report.Node), report => report.FeatureLevel),
            AwaitRestart = [.. reports.Where(report => report.AwaitsRestart).Select(report => new NodeId(report.Node))],
            ReplicaBytes = (long)(reports.Sum(report => (double)report.DataBytes) / Math.Max(1, reports.Sum(report => report.Replicas))),
            Sizes = reports.SelectMany(report => report.Sizes).DistinctBy(size => size.Partition)
                .ToDictionary(size => new PartitionId(size.Partition), size => (long)size.Bytes),
            DataBytes = reports.DistinctBy(report => report.Node)
                .ToDictionary(report => new NodeId(report.Node), report => (long)report.DataBytes),
            SpareBytes = reports.Where(report => report.ReserveBytes > 0).DistinctBy(report => report.Node)
                .ToDictionary(report => new NodeId(report.Node), report => (long)report.FreeBytes - (long)report.ReserveBytes),
        };

        static NodeId[] Nodes(IEnumerable<ushort> numbers) => [.. numbers.Select(number => new NodeId(number))];
    }

    internal long BytesOf(PartitionId partition) => Sizes.GetValueOrDefault(partition, ReplicaBytes);

    public bool IsUp(NodeId node) => !node.IsNone && !Down.Contains(node);

    /// <summary>The highest feature level that all members have. Null if one of them is away: it may return with an older release.</summary>
    public byte? LevelOfAll(Topology topology) => topology.Members.All(member => IsUp(member.Id)) ? topology.Members.Min(member => Levels[member.Id]) : null;

    /// <summary>
    /// Whether the cluster can remove a leaving member without waiting for it: it has been silent since it was told to leave, or for <see cref="TimeoutMs"/>.
    /// </summary>
    /// <param name="toldMs">When that was, in the cluster's time.</param>
    public bool IsGone(NodeId node, ulong toldMs) =>
        !IsUp(node) && (!SilentMs.TryGetValue(node, out var silentMs) || silentMs >= TimeoutMs || silentMs + toldMs >= NowMs);

    /// <summary>The record of a removed member. Null if the member has reported that it holds nothing.</summary>
    public FormerMember? Remember(ClusterMember leaving) =>
        Empty.Contains(leaving.Id) ? null : new FormerMember(leaving.Id.Value, leaving.Name, NowMs - Math.Min(NowMs, SilentMs.GetValueOrDefault(leaving.Id)));

    /// <summary>Whether the cluster has stopped waiting for the fast writes of a previous member.</summary>
    public bool IsForgotten(FormerMember former) => NowMs - Math.Min(NowMs, former.SinceMs) >= TombstoneMs;

    /// <summary>Whether a node has all data that a topology gives it.</summary>
    public bool HasItsShare(Topology topology, NodeId node) => topology.Partitions
        .Where(partition => topology.ReplicasOf(partition).Contains(node))
        .All(partition => !Unreported.Contains(partition) && (!Unsettled.TryGetValue(partition, out var voters) || voters.Contains(node)));

    /// <summary>Whether no partition needs a leaving node any more.</summary>
    public bool IsReleased(NodeId node) => Unreported.Count == 0 && Unsettled.Values.All(voters => !voters.Contains(node));

    /// <summary>Where the data is: three nodes per partition, those first that should have it. A missing one is None.</summary>
    public Placement Held(Topology topology) => topology.Wanted.With((partition, wanted) =>
        Unsettled.TryGetValue(partition, out var voters)
            ? [.. wanted.Intersect(voters).Concat(voters.Except(wanted)).Concat(new NodeId[wanted.Length]).Take(wanted.Length)]
            : wanted);
}
