using KvStore.Core.Health;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>A node's replica moves, and the topology version to which they refer.</summary>
internal sealed record MoveReport(ulong TopologyVersion, PartitionMove[] Moves);

/// <summary>
/// Sends each peer a status report once a second, and evaluates the cluster's health from the peers' reports. A replica that lags or has lost entries does not
/// know it, but its leader does, so each report includes the sender's view of its peers.
/// </summary>
internal sealed class HealthReporter(
    NodeContext context, NodeIdentity identity, ReplicaMap replicaMap, WriteAheadLog wal, Heartbeats heartbeats, PeerWatermarks watermarks,
    Func<TopologyReply> topology, Func<MoveReport> moves, OrphanStore orphans)
{
    /// <summary>A replica counts as up to date if its data is not older than this, or than four heartbeats.</summary>
    private const long FreshMs = 1_000;

    /// <summary>A probe on a disk with longer syncs would often delay a vote or a write.</summary>
    private const long CheapSyncNs = 100_000_000;

    private readonly HashSet<NodeId> _informed = [];
    private readonly ByteBuffer _buffer = new();
    private readonly UpgradeTracker _upgrade = new();
    private string[] _awaitedMembers = [];
    private ulong _informedVersion;
    private ClusterHealth? _health;
    private string _seen = "";
    private string _logged = "";
    private bool _hasCaughtUp;

    /// <summary>Since when there have been detached writes without a break (ns since boot). 0 = there are none.</summary>
    private long _detachedSinceNs;

    /// <summary>The cluster's health as of the last second, or null before the first evaluation. Any thread.</summary>
    public ClusterHealth? Health => Volatile.Read(ref _health);

    /// <summary>Whether all local replicas have been up to date at least once since the start. Any thread.</summary>
    public bool HasCaughtUp => Volatile.Read(ref _hasCaughtUp);

    /// <summary>
    /// Whether this node has, at least once since the start, been a voter wherever its partitions lack one. A node that
    /// replaces another has no replicas at first, so it has caught up long before that. Any thread.
    /// </summary>
    public bool HasItsReplicas { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <inheritdoc cref="StatusReply.Foreign"/>
    public IReadOnlyList<ushort> Foreign { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = [];

    /// <summary>The host sets this, so that all members learn of its restore points.</summary>
    public BackupReport Backup { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = BackupReport.None;

    /// <inheritdoc cref="StatusReply.RebuildNotes"/>
    public IReadOnlyList<RebuildNote> RebuildNotes { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = [];

    /// <summary>The median of the members' clocks, since the Unix epoch. Any thread.</summary>
    public long WallMs => context.Clock.WallMs;

    public OldCopyDetector OldCopies { get; } = new(context, watermarks);

    /// <summary>What this node waits for before it may take part on its cloned directory. Empty if it does not wait. Any thread.</summary>
    public string AdmissionBlockedReason { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = "";

    /// <summary>
    /// Whether a member has not reported since its start or since this node's. The <see cref="View"/> then shows it as down, or with the release that it ran
    /// before. Any thread.
    /// </summary>
    public bool AwaitsReport =>
        heartbeats.Peers.Any(peer => peer.Alive ? peer.Report?.BootId != peer.Boot : !heartbeats.KnowsWhoIsDown && watermarks.Knows(peer.Id));

    public void Register(NodeServices services)
    {
        services.EveryHeartbeat(Refresh);
        services.EveryHeartbeat(OldCopies.Tick);
        services.Every(NodeServices.SecondNs, () => Evaluate(SendReport([.. heartbeats.Peers.Where(peer => peer.Alive)])));
        services.EveryHeartbeat(ReportEarly);
        services.Handle([PeerFrame.Status], (from, _, _, body) => Receive(from, body));
    }

    /// <summary>Returns this node's status report, which includes its view of its peers. Any thread.</summary>
    public StatusReply Report()
    {
        var topology = context.Topology;
        var self = context.Member;
        var (now, blockedReason) = (moves(), AdmissionBlockedReason);
        var storage = context.Storage().ReadStatistics();
        var unreplicated = context.Counters.Unreplicated;
        return context.Observer.Complete(new StatusReply
        {
            PromiseMs = (ushort)context.Options.PromiseMs,
            Node = context.Self.Value,
            State = blockedReason.Length > 0 ? NodeState.Cloned : context.Leaving ? NodeState.Draining : HasCaughtUp ? NodeState.Up : NodeState.Starting,
            Standstill = blockedReason,
            RolledBack = OldCopies.OnOldCopies,
            ClusterId = topology.ClusterId,
            TopologyVersion = now.TopologyVersion,
            Incarnation = identity.Incarnation,
            BootId = identity.Boot,
            UptimeMs = (ulong)(heartbeats.UpNs / 1_000_000),
            PartitionCount = (uint)topology.PartitionCount,
            Replicas = (uint)(replicaMap.All.Length + replicaMap.Closing),
            StaleReplicas = (uint)topology.Partitions.Count(id => replicaMap.Find(id) is null && orphans.HasData(id)),
            DataBytes = (ulong)storage.DataBytes,
            WalBytes = (ulong)wal.SizeBytes,
            FsyncP95Us = (uint)Math.Min(wal.DiskWaitNs(context.NowNs) / 1000, uint.MaxValue),
            FreeBytes = (ulong)storage.FreeSpaceBytes,
            ReserveBytes = (ulong)context.Storage().ReservedSpaceBytes,
            Condition = heartbeats.ConditionOf(context.Self),
            IsOverloaded = context.Refusals.IsSustained(context.NowNs) || HeapLimit.Refusals.IsSustained(context.NowNs),
            WriteRateLimit = context.Storage().WriteRateLimit,
            SkewMs = heartbeats.SkewMs,
            AtRiskWrites = (ulong)unreplicated.AtRisk,
            DetachedWrites = (ulong)unreplicated.Detached,
            DetachedOldestMs = DetachedOldestMs(),
            ExpiryDelayMs = ExpiryDelayMs(),
            Watchers = (uint)context.Counters.Watchers,
            Leases = (uint)context.Counters.Leases,
            EtcdListen = context.Options.EtcdListen,
            Usage = Usage(),
            Backup = Backup,
            Foreign = [.. Foreign.Where(node => !heartbeats.IsAlive(new NodeId(node)))],
            AddressObstacle = context.AddressBlockedReason,
            FeatureLevel = context.Options.FeatureLevel,
            AwaitsRestart = context.AwaitsRestart,
            AwaitedMembers = Volatile.Read(ref _awaitedMembers),
            RebuildNotes = RebuildNotes,
            Sizes = [.. replicaMap.All.Where(held => held.Status.Role == RaftRole.Leader).Select(SizeOf)],
            Name = self.Name,
            Address = self.Address,
            Zone = self.Zone,
            ConfiguredZone = context.Options.Zone,
            Leaders = [.. topology.Partitions.Select(partition => heartbeats.LeaderHint(partition).Value)],
            Differing = [.. replicaMap.All.Where(held => held.Status is { ReplicasDiffer: true, Role: RaftRole.Leader }).Select(held => held.Id.Value)],
            Undecided = [.. replicaMap.All.Where(held => held.Status.Read().IsUndecided).Select(held => held.Id.Value)],
            Peers = [.. heartbeats.Peers.Select(ViewOf)],
            Moves = now.Moves,
        });
    }

    /// <summary>Returns a view of the cluster from the reports of the live members. Any thread.</summary>
    /// <param name="gone">The address of a member whose last report does not count any more. Null if there is none.</param>
    public ClusterView View(Topology newest, string? gone = null) => WithSilences(ClusterView.Of(
        newest, [.. heartbeats.Peers.Select(peer => peer.Report).OfType<StatusReply>().Append(Report()).Where(report => report.Address != gone)],
        (ulong)context.Clock.WallMs));

    private void Receive(NodeId from, ReadOnlySpan<byte> body)
    {
        if (heartbeats.Find(from) is not { } peer || !PeerBody.TryRead(body, StatusReply.Decode, out var report)) return;
        peer.TakeReport(report, context.NowNs);
        if (report.TopologyVersion <= context.Topology.Version) peer.HasConfirmedTopology = true;
    }

    private void Refresh()
    {
        var now = context.NowNs;
        if (context.Counters.DetachedWrites == 0) Volatile.Write(ref _detachedSinceNs, 0);
        else if (_detachedSinceNs == 0) Volatile.Write(ref _detachedSinceNs, now);
        if (!_hasCaughtUp && IsUpToDate(now)) Volatile.Write(ref _hasCaughtUp, true);
        if (!HasItsReplicas) HasItsReplicas = !context.Topology.Partitions.Any(IsAwaitedIn);
        if (_informedVersion != context.Topology.Version || !_informed.All(heartbeats.IsAlive)) _informed.Clear();
        _informedVersion = context.Topology.Version;
        SetProbes(now);
    }

    /// <summary>
    /// Reports at once to a peer that has just come up, because it would take this node for silent otherwise. All peers get an early report after the
    /// topology has changed or a peer has gone down, because the last report would still show that peer as alive.
    /// </summary>
    private void ReportEarly()
    {
        var peers = heartbeats.Peers.Where(peer => peer.Alive && !_informed.Contains(peer.Id)).ToList();
        if (peers.Count > 0) SendReport(peers);
    }

    private StatusReply SendReport(List<PeerState> peers)
    {
        var own = Report();
        _buffer.Clear();
        own.Encode(_buffer);
        foreach (var peer in peers)
        {
            _informed.Add(peer.Id);
            context.Transport.TrySend(peer.Id, PeerLane.Control, PeerFrame.Status, 0, _buffer.Written);
        }

        return own;
    }

    /// <summary>Whether a silent peer that leaves is removed as soon as its replicas have moved. <see cref="Change.Finish"/> asks the same.</summary>
    private bool IsGivenUp(PeerState peer) => !peer.Alive
        && context.Topology.Find(peer.Id) is { IsLeaving: true }
        && context.Topology.Operations.LastOrDefault(operation => operation.IsOpen && operation.IsAbout(peer.Id.Value)) is { } open
        && WithSilences(new ClusterView { NowMs = (ulong)context.Clock.WallMs, Down = [peer.Id] }).IsGone(peer.Id, open.StartedMs);

    private ClusterView WithSilences(ClusterView view) => view with
    {
        // A node that has never met a member cannot know since when that one has been silent.
        SilentMs = heartbeats.Peers.Where(peer => peer.Alive || watermarks.Knows(peer.Id)).ToDictionary(
            peer => peer.Id,
            peer => peer.Alive
                ? 0
                : (ulong)Math.Max(0, context.Clock.BootTimeNs - (peer.LastContactNs > 0 ? peer.LastContactNs : peer.DownSinceNs)) / 1_000_000),
        TombstoneMs = (ulong)context.Options.TombstoneMs,
        TimeoutMs = context.Options.DeadNodeTimeoutMs is > 0 and var timeout ? (ulong)timeout : ulong.MaxValue,
    };

    /// <summary>
    /// While a member is down, a write may be on only two disks, and the peers' watermarks lag by up to two seconds. If an idle WAL did not advance, a disk
    /// image of any age would pass for current after a write and a crash. So the WAL advances every second then, and the watermarks expose older images.
    /// </summary>
    private void SetProbes(long nowNs)
    {
        var isExposed = heartbeats.KnowsWhoIsDown && heartbeats.Peers.Any(peer => peer.Alive)
            && heartbeats.Peers.Any(peer => !peer.Alive && !context.Topology.IsReleased(peer.Id));
        var probes = isExposed && context.SyncTimes.Read(nowNs) < CheapSyncNs && !context.Storage().LacksSpace;
        foreach (var shard in replicaMap.Shards) shard.Log.ProbesEverySecond = probes;
    }

    /// <summary>Whether a partition is to get a replica here, and may have fewer than three working ones until then.</summary>
    private bool IsAwaitedIn(PartitionId partition)
    {
        if (!context.Topology.ReplicasOf(partition).Contains(context.Self)) return false;
        if (replicaMap.Find(partition)?.Status.Configuration is { IsJoint: false } group
            && group.Voters.Any(voter => voter.Node == context.Self)) return false;
        return _health?.IsFullyReplicated(partition.Value) != true || _health.Topology.Version != context.Topology.Version;
    }

    private static PartitionSize SizeOf(LocalReplica held) => new(held.Id.Value, (ulong)held.Store.EstimateBytes());

    private UsageReport Usage()
    {
        var led = Array.FindAll(replicaMap.All, held => held.Status.Role == RaftRole.Leader);
        return new UsageReport(
            (ulong)led.Sum(held => held.Status.Usage.HistoryBytes),
            (ulong)led.Sum(held => held.Status.Usage.JournalBytes),
            (ulong)led.Sum(held => held.Status.Usage.IdBytes),
            [.. led.SelectMany(held => held.Status.Usage.Warnings(held.Id, context)).Take(UsageReport.MaxWarnings)],
            (ulong)led.Sum(held => held.Status.Usage.KeyHistoryBytes + held.Status.Usage.LargeValueBytes));
    }

    private ulong DetachedOldestMs()
    {
        var oldest = replicaMap.Shards.Select(shard => shard.MergeQueues.OldestTicks).Append(context.Counters.OldestOldWalWrite)
            .Where(time => time > 0).DefaultIfEmpty().Min();
        if (oldest == 0) return 0;
        var ageMs = context.Clock.WallMs - HybridTime.MsOf(oldest);

        // The log's time may be ahead of the clocks, and then says nothing about age.
        if (ageMs <= 0 && Volatile.Read(ref _detachedSinceNs) is > 0 and var since) ageMs = (context.Clock.BootTimeNs - since) / 1_000_000;
        return (ulong)Math.Max(0, ageMs);
    }

    /// <summary>Until most clocks are known, this node's own may be the only one that is behind.</summary>
    private ulong ExpiryDelayMs()
    {
        if (!context.Clock.IsAgreed) return 0;
        var aheadMs = Math.Max((long)Math.Max(context.TimeMs, replicaMap.NewestMs), context.Clock.TtlBeginsMs(0)) - context.Clock.WallMs;
        return aheadMs > context.Options.MaxClockSkewMs ? (ulong)aheadMs : 0;
    }

    private PeerView ViewOf(PeerState peer)
    {
        var lag = replicaMap.LagOf(peer.Id);
        return new PeerView
        {
            Node = peer.Id.Value,
            IsHeard = peer.Alive,
            IsGivenUp = IsGivenUp(peer),
            StoresNothing = lag.StoresNothing(peer.UpSinceNs / 1_000_000, context.Clock.BootTimeNs / 1_000_000),
            Condition = peer.Condition,
            SkewMs = (int)Math.Clamp(peer.SkewMs, int.MinValue, int.MaxValue),
            Damaged = (uint)peer.Corrupt,
            Outdated = (uint)peer.Outdated,
            Behind = (uint)lag.Behind,
            BehindEntries = (ulong)lag.Entries,
            BehindBytes = (ulong)lag.Bytes,
            BehindMs = (uint)Math.Min(lag.Seconds * 1000, uint.MaxValue),
            SlownessMs = (uint)peer.SlownessMs,
            DurableLsn = watermarks.DurableOf(peer.Id).Value,
            Forgetful = (uint)(watermarks.HasForgotten(peer.Id) ? context.Topology.PartitionCount : lag.Forgetful),
        };
    }

    private void Evaluate(StatusReply own)
    {
        var now = topology();
        var health = new ClusterHealth(now, [.. now.Members.Select(member => new MemberAnswer(
            member, member.Node == own.Node ? own : heartbeats.Find(new NodeId(member.Node))?.Report))]);
        Volatile.Write(ref _health, health);
        Volatile.Write(ref _awaitedMembers, _upgrade.Update(health));
        if (heartbeats.KnowsWhoIsDown) LogChange(health);
    }

    /// <summary>
    /// Whether every local replica has what its leader had a moment ago. Partitions that cannot have a leader do not count, because the node can still serve
    /// the others.
    /// </summary>
    private bool IsUpToDate(long nowNs)
    {
        var freshMs = Math.Max(FreshMs, 4L * context.Options.HeartbeatMs);
        foreach (var held in replicaMap.All)
        {
            if (Staleness.BoundMs(held.Status.BaseNs(), nowNs) is { } bound && bound < freshMs) continue;
            if (!heartbeats.KnowsWhoIsDown || ReachableVoters.Of(held.Status.Configuration, heartbeats.IsAlive).IsMajority) return false;
        }

        return true;
    }

    /// <summary>
    /// Logs each change in the state of the cluster or of a member. A state counts when it is seen twice in a row, so that short ones are not logged.
    /// </summary>
    private void LogChange(ClusterHealth health)
    {
        var members = health.Mentioned.Select(member => $"{member.Member.Name} {member.State} {member.IsReleased}");
        var state = $"{health.Level} {string.Join(' ', members)}";
        var isStable = state == _seen;
        _seen = state;
        if (!isStable || state == _logged) return;
        _logged = state;
        context.Log.Info($"the cluster is {health.Word}: {health.Sentence}");
    }
}
