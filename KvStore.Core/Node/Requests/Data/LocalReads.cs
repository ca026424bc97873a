using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>What became of a read.</summary>
internal enum ReadEnd
{
    Answered,

    /// <summary>The value does not fit into the reply.</summary>
    DoesNotFit,

    /// <summary>This replica shows neither the write that the reader names, nor what beat it.</summary>
    NotReached,
}

/// <summary>The state of a partition from which a get reads its keys. Only the thread that pinned it may use it.</summary>
/// <param name="BaseNs">See <see cref="LocalReads.BaseNs"/>.</param>
/// <param name="NowMs">The time by which records expire. The records of a batch must expire together.</param>
/// <param name="IsReached">See <see cref="ReadEnd.NotReached"/>.</param>
internal readonly record struct PinnedRead(
    ReadContext Context, PartitionId Partition, ReadConsistency Consistency, long BaseNs, long NowMs, bool IsReached) : IDisposable
{
    public ReadView View => new(Context);

    public void Dispose() => View.Dispose();
}

/// <summary>Reads of the replicas on this node, on the caller's thread: pinned views, no queue.</summary>
internal sealed class LocalReads(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats)
{
    /// <summary>See <see cref="MayAnswer"/>. Three members have no node to which a rebuild could move a replica.</summary>
    private bool _isStarting = context.Topology.Members.Length > Topology.MinMembers;

    /// <summary>Whether this node has a replica that may answer reads.</summary>
    public bool Holds(PartitionId partition) => replicaMap.Find(partition) is { } held && MayAnswer(held);

    public LocalReplica? Find(PartitionId partition) => replicaMap.Find(partition);

    public PartitionStore? StoreOf(PartitionId partition) => replicaMap.Find(partition)?.Store;

    public ReplicaStatus? Status(PartitionId partition) => replicaMap.Find(partition)?.Status;

    /// <summary>Pins the state of a replica, even if it still lacks most records.</summary>
    /// <exception cref="ReplicaGoneException">The replica was closed meanwhile.</exception>
    public ReadView PinAny(PartitionId partition) => Pin(replicaMap.Find(partition) ?? throw new ReplicaGoneException(partition));

    /// <summary>Opens a scan of a range of keys. Throws as <see cref="ReplicaMap.Readable"/>.</summary>
    public PartitionScan OpenScan(PartitionId partition, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool showsOverlay)
    {
        var held = replicaMap.Readable(partition);
        return replicaMap.StillHeld(held, held.Store.OpenScan(start, end, showsOverlay, context.Clock.WallMs));
    }

    /// <summary>See <see cref="PartitionStore.Excludes"/>. False if the replica cannot be read, so that the scan reports why.</summary>
    public bool Excludes(PartitionId partition, ulong prefixHash, bool showsOverlay) =>
        replicaMap.Find(partition) is { HasData: true, Status.Halt: null } held && held.Store.Excludes(prefixHash, showsOverlay);

    /// <summary>Pins the system records. Throws as <see cref="ReplicaMap.Readable"/>.</summary>
    public ReadView PinSystem(PartitionId partition)
    {
        var held = replicaMap.Readable(partition);
        return replicaMap.StillHeld(held, held.Store.PinSystem());
    }

    /// <summary>Pins the user and the system records. Throws as <see cref="ReplicaMap.Readable"/>.</summary>
    public PartitionView PinBoth(PartitionId partition)
    {
        var held = replicaMap.Readable(partition);
        return replicaMap.StillHeld(held, held.Store.PinBoth());
    }

    /// <summary>
    /// Whether this node may answer a read at once. A local one needs a leader that knows of everything acknowledged before it was elected:
    /// until then it may be as old as any replica. A default read also needs the leader's lease.
    /// </summary>
    public bool CanAnswer(ReadConsistency consistency, PartitionId partition, in WireRevision atLeast) =>
        replicaMap.Find(partition) is { } held && MayAnswer(held)
        && (consistency == ReadConsistency.Nearest || LeadsEnough(held.Status, consistency))
        && (IsDetached(atLeast)
            ? held.Store.Overlay.ShowsDetached && atLeast.Node == context.Self.Value
            : atLeast.IsNone || held.Store.Applied.Index >= new LogIndex(atLeast.Index));

    /// <summary>Whether a revision is that of a write without a leader: it has a time, and no place in the log.</summary>
    public static bool IsDetached(in WireRevision revision) => revision is { Index: 0, Ticks: not 0 };

    /// <summary>The nodes that have a replica, including learners if this node knows them, in the order of preference.</summary>
    public NodeId[] HoldersOf(PartitionId partition) =>
        InOrder(partition, Status(partition)?.Configuration.Members.Select(member => member.Node) ?? VotersOf(partition));

    /// <summary>How many of the nodes that vote in a partition's group can be reached.</summary>
    public ReachableVoters ReachOf(PartitionId partition, Func<NodeId, bool> isReachable) => Status(partition)?.Configuration is { } group
        ? ReachableVoters.Of(group, isReachable)
        : ReachableVoters.Of(VotersOf(partition), isReachable);

    /// <summary>The bound of a replica's staleness in ms, and whether no leader is reachable from here.</summary>
    public (long? BoundMs, bool Detached, bool IsPrimary) Origin(PartitionId partition, long baseNs)
    {
        var leads = Status(partition)?.Role == RaftRole.Leader;
        return (Staleness.BoundMs(baseNs, context.Clock.BootTimeNs), !leads && LacksLeader(partition), leads);
    }

    /// <summary>Whether no leader is reachable from here.</summary>
    public bool LacksLeader(PartitionId partition) => Status(partition)?.Role != RaftRole.Leader && heartbeats.LeaderHint(partition).IsNone;

    /// <summary>Read this before the view is pinned. Otherwise the bound could be newer than the returned state.</summary>
    public long BaseNs(PartitionId partition) => Status(partition)?.BaseNs() ?? 0;

    /// <summary>Writes the reply to a get of one key. There is none if the read did not end with <see cref="ReadEnd.Answered"/>.</summary>
    public ReadEnd Get(
        ByteBuffer reply, PartitionId partition, ReadOnlySpan<byte> key, ReadConsistency consistency, in WireRevision atLeast, bool sizesOnly,
        int capacityBytes)
    {
        var writer = GetReply.Begin(reply, 1);
        using var pinned = Pin(partition, consistency, atLeast);
        var end = Append(ref writer, pinned, key, sizesOnly, capacityBytes, out _);
        if (end == ReadEnd.Answered) writer.Complete();
        return end;
    }

    /// <summary>
    /// As <see cref="Get"/>, for a thread that must not block. Returns false without a reply if the read needs the disk, or if the value is large.
    /// </summary>
    /// <param name="largeBytes">The size of the value, if that is the reason.</param>
    public bool TryGetFromMemory(
        ByteBuffer reply, PartitionId partition, ReadOnlySpan<byte> key, ReadConsistency consistency, in WireRevision atLeast, bool sizesOnly,
        out int largeBytes)
    {
        var writer = GetReply.Begin(reply, 1);
        if (!TryAppendFromMemory(ref writer, partition, key, consistency, atLeast, sizesOnly, out largeBytes)) return false;
        writer.Complete();
        return true;
    }

    /// <summary>Pins the state for a get. May wait for the disk.</summary>
    /// <param name="atLeast">Checked here if it is that of a write without a leader. For others, <see cref="CanAnswer"/> is enough.</param>
    public PinnedRead Pin(PartitionId partition, ReadConsistency consistency, in WireRevision atLeast)
    {
        var isMerged = !MustShow(atLeast, consistency) || IsMerged(partition, atLeast);
        var baseNs = BaseNs(partition, consistency);
        var view = Pin(replicaMap.Readable(partition));
        var nowMs = context.Clock.ExpiryNowMs(view.LogTime);
        return new PinnedRead(view.Context, partition, consistency, baseNs, nowMs, isMerged || Shows(view, atLeast));
    }

    /// <summary>Reads one key, and adds the answer to a reply if there is one. May wait for the disk.</summary>
    /// <param name="sizesOnly">The answer has the size of the value, which is not read.</param>
    /// <param name="capacityBytes">A larger value is not read.</param>
    /// <param name="valueBytes">The size of the value that was read.</param>
    public ReadEnd Append(
        ref WireWriter writer, scoped in PinnedRead pinned, ReadOnlySpan<byte> key, bool sizesOnly, int capacityBytes, out int valueBytes)
    {
        valueBytes = 0;
        if (!pinned.IsReached) return ReadEnd.NotReached;
        var view = pinned.View;
        var lookup = view.Find(key, ShowsOverlay(pinned.Consistency), sizesOnly ? 0 : capacityBytes, out var info, out var value);
        return Append(
            ref writer, pinned.Partition, pinned.Consistency, pinned.BaseNs, pinned.NowMs, lookup, info, value,
            OmittedBytes(view, lookup, sizesOnly), out valueBytes);
    }

    /// <summary>As <see cref="Append"/>, for one key and a thread that must not block. Returns false and adds nothing if the read would take long.</summary>
    private bool TryAppendFromMemory(
        ref WireWriter writer, PartitionId partition, ReadOnlySpan<byte> key, ReadConsistency consistency, in WireRevision atLeast, bool sizesOnly,
        out int largeBytes)
    {
        largeBytes = 0;
        var baseNs = BaseNs(partition, consistency);
        using var view = Pin(replicaMap.Readable(partition));
        if (MustShow(atLeast, consistency) && !Shows(view, atLeast)) return false;
        var lookup = view.FindInMemory(key, ShowsOverlay(consistency), sizesOnly ? 0 : int.MaxValue, out var info, out var value);
        if (value.Length > NodeContext.MaxBytesNow) largeBytes = value.Length;
        if (lookup == Lookup.NeedsDisk || largeBytes > 0) return false;
        // Most records do not expire, and need no clock reading.
        var nowMs = info.ExpiresAtMs == 0 ? 0 : context.Clock.ExpiryNowMs(view.LogTime);
        Append(ref writer, partition, consistency, baseNs, nowMs, lookup, info, value, OmittedBytes(view, lookup, sizesOnly), out _);
        return true;
    }

    /// <summary>
    /// A rebuild may have removed the replica while the node was down. So after a start, it answers only when a leader has
    /// confirmed its state, or when the live peers have had time to report its removal.
    /// </summary>
    private bool MayAnswer(LocalReplica held)
    {
        if (_isStarting && heartbeats.KnowsWhoIsDown) _isStarting = false;
        return held.HasData && (!_isStarting || held.Status.Role == RaftRole.Leader || held.Status.BaseNs() != 0);
    }

    private bool LeadsEnough(ReplicaStatus status, ReadConsistency consistency) =>
        (consistency == ReadConsistency.Local
            || (consistency == ReadConsistency.Default && status.Lease.IsValid(context.NowNs)))
        && status.Read().HoldsAllAcknowledged;

    private long BaseNs(PartitionId partition, ReadConsistency consistency) =>
        consistency.MayBeStale() ? BaseNs(partition) : 0;

    private static uint OmittedBytes(in ReadView view, Lookup lookup, bool sizesOnly) =>
        sizesOnly && lookup == Lookup.ValueTooLarge ? (uint)view.UnreadBytes : 0;

    /// <summary>Whether a read must see a write without a leader, or what beat it. A quorum read sees what the leader has.</summary>
    private static bool MustShow(in WireRevision atLeast, ReadConsistency consistency) => IsDetached(atLeast) && consistency != ReadConsistency.Quorum;

    /// <summary>The pinned state decides, not the present one: the first entry of a new leader hides all such writes.</summary>
    private bool Shows(in ReadView view, in WireRevision detached) => view.ShowsDetached && detached.Node == context.Self.Value;

    /// <summary>Whether all states from now on have the write, or what beat it. May wait for the disk.</summary>
    private bool IsMerged(PartitionId partition, in WireRevision detached) =>
        replicaMap.Find(partition) is { } held && MergeMark.Of(held.Store, new NodeId(detached.Node)) >= detached.Ticks;

    private ReadView Pin(LocalReplica held) => replicaMap.StillHeld(held, held.Store.Pin());

    /// <summary>Quorum reads must not show the overlay, because a new leader may still cut those writes.</summary>
    private static bool ShowsOverlay(ReadConsistency consistency) => consistency is not ReadConsistency.Quorum;

    private ReadEnd Append(
        ref WireWriter writer, PartitionId partition, ReadConsistency consistency, long baseNs, long nowMs, Lookup lookup, in RecordInfo info,
        ReadOnlySpan<byte> value, uint omittedBytes, out int valueBytes)
    {
        valueBytes = 0;
        var found = lookup != Lookup.Absent;

        var live = found && !info.IsDead(nowMs);
        if (live && lookup == Lookup.ValueTooLarge && omittedBytes == 0) return ReadEnd.DoesNotFit;
        var (boundMs, detached, isPrimary) = consistency.MayBeStale()
            ? Origin(partition, baseNs)
            : (0, false, Status(partition)?.Role == RaftRole.Leader);
        var result = new ReadResult
        {
            Found = live,
            Revision = found ? info.Revision.ToWire() : WireRevision.None,
            ExpiresAtMs = live && info.ExpiresAtMs != 0 ? (ulong)info.ExpiresAtMs : null,
            Lease = live ? info.Lease : 0,
            OmittedBytes = live ? omittedBytes : 0,
            Achieved = consistency.AsAchieved(),
            ServedBy = context.Self.Value,
            Partition = partition.Value,
            FromPrimary = isPrimary,
            Detached = detached,
            StalenessMs = (ulong?)boundMs,
        };
        if (live) valueBytes = value.Length;
        GetReply.Append(ref writer, result, live ? value : default);
        return ReadEnd.Answered;
    }

    /// <summary>Returns a live node with a replica of the partition, preferably one with recent heartbeats.</summary>
    /// <remarks>
    /// The leader comes before the other nodes, because only its claim proves that it has the data. The voters are
    /// known from reports, which are up to a second old. Before a move is reported, they are taken from the topology,
    /// and so include a new replica that is still empty. It would refuse each retry until the next report.
    /// </remarks>
    public NodeId NearestHolder(PartitionId partition)
    {
        if (Holds(partition)) return context.Self;
        var leader = heartbeats.LeaderHint(partition);
        if (leader != context.Self && heartbeats.IsAlive(leader) && !heartbeats.IsSilent(leader)) return leader;
        var silent = default(NodeId);
        foreach (var node in VotersOf(partition))
        {
            if (node == context.Self || !heartbeats.IsReachable(node)) continue;
            if (!heartbeats.IsSilent(node)) return node;
            if (silent.IsNone) silent = node;
        }

        return silent;
    }

    /// <summary>
    /// The voters of a partition. The first source that knows counts: the local replica's Raft configuration, the last report of the leader or of another
    /// replica, the topology.
    /// </summary>
    private NodeId[] VotersOf(PartitionId partition)
    {
        if (Status(partition)?.Configuration is { IsEmpty: false } group) return InOrder(partition, group.Voters.Select(voter => voter.Node));
        var leader = heartbeats.LeaderHint(partition);
        var move = leader.IsNone
            ? heartbeats.Peers.Select(peer => MoveOf(partition, peer)).MaxBy(move => move?.VotersIndex)
            : MoveOf(partition, heartbeats.Find(leader));
        return move is null ? Named(partition) : InOrder(partition, move.Voters.Select(voter => new NodeId(voter)));
    }

    private static PartitionMove? MoveOf(PartitionId partition, PeerState? peer)
    {
        foreach (var move in peer?.Report?.Moves ?? [])
            if (move.Partition == partition.Value) return move;
        return null;
    }

    private NodeId[] InOrder(PartitionId partition, IEnumerable<NodeId> nodes)
    {
        var holders = nodes.ToList();
        return [.. Named(partition).Intersect(holders).Union(holders)];
    }

    private NodeId[] Named(PartitionId partition) => [.. context.Topology.ReplicasOf(partition)];
}
