using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.KeyHistories.Replicas;
using KvStore.Core.Node.Leases.Replicas;
using KvStore.Core.Node.Replicas.Admission;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// This node's replica of one partition. It drives a <see cref="RaftNode"/>, its log and the storage engine, and moves bytes between them, the WAL and the
/// peers. Raft and the state machine make all decisions that they can make. Every method runs on the owning <see cref="Shard"/>, which explains the commit
/// path.
/// </summary>
internal sealed class Replica : IDisposable
{
    private readonly Shard _shard;
    private readonly RaftNode _raft;
    private readonly ISnapshots _snapshots;
    private readonly AppendFlowControl _flowControl;
    private readonly RaftSender _sender;
    private readonly FastDeletes _fastDeletes;
    private readonly LeaderTransfer _transfer;
    private readonly FollowerTracker _followers;
    private ulong _lastTicks;
    private FirstPolicies _firstPolicies;
    private Term _durableTerm;

    public Replica(
        Shard shard, PartitionId id, RaftNode raft, PayloadLog log, PartitionStore store, ReplicaStatus status, WriteAheadLog wal,
        ISnapshots snapshots, ulong lastTicks)
    {
        _shard = shard;
        Id = id;
        _raft = raft;
        Log = log;
        Store = store;
        Status = status;
        _snapshots = snapshots;
        _lastTicks = lastTicks;
        _durableTerm = raft.Term;
        LoggedCommit = raft.Commit;
        Writes = new ReplicaWrites(shard.Context);
        Reads = new ReplicaReads(id, raft, Writes, status.Lease);
        _transfer = new LeaderTransfer(shard, raft, status);
        _followers = new FollowerTracker(shard.Context, id, raft, status, snapshots);
        Leader = new LeaderTracker(shard, raft);
        Feeds = new ReplicaFeeds(shard, store);
        Applies = new ApplyQueue(shard, raft, log, store, status, Writes, Feeds);
        _flowControl = new AppendFlowControl(shard, raft, Applies);
        Detached = new DetachedWrites(shard, this, raft, _flowControl);
        Checks = new WriteChecks(shard, raft, store, status.Usage, Applies, _followers, _flowControl, Detached);
        Merges = new MergeReceiver(shard, this, raft, Checks, Applies);
        Leases = new LeaseTimers(shard, this, Checks, isEmpty: store.Applied.Index == LogIndex.Zero);
        Applies.LeaseChanged = Leases.OnApplied;
        PinnedLog = new PinnedLog(shard, this, raft, _flowControl);
        _sender = new RaftSender(shard, id, raft, log, wal);
        _fastDeletes = new FastDeletes(shard, store);
        InWindow = new WindowEntries(shard, raft);
        Latches = new Latches(shard, raft, log, Propose);
        PublishStatus();
    }

    public PartitionId Id { get; }

    public RaftNode Raft => _raft;

    public PayloadLog Log { get; }

    public PartitionStore Store { get; }

    public ReplicaStatus Status { get; }

    public ReplicaWrites Writes { get; }

    public ReplicaReads Reads { get; }

    public DetachedWrites Detached { get; }

    public ApplyQueue Applies { get; }

    public MergeReceiver Merges { get; }

    public ReplicaFeeds Feeds { get; }

    public LeaseTimers Leases { get; }

    public Latches Latches { get; }

    public PinnedLog PinnedLog { get; }

    public LeaderTracker Leader { get; }

    public bool LeadsQuorum => _raft.Role == RaftRole.Leader && !_followers.IsUndecided;

    public WriteChecks Checks { get; }

    public WindowEntries InWindow { get; }

    public bool IsDirty { get; set; }

    /// <inheritdoc cref="ActiveReplicas"/>
    public bool IsAwake { get; set; }

    /// <summary>Whether <see cref="Tick"/> has nothing to do until the next event.</summary>
    public bool IsAtRest =>
        NextDeadlineMs == long.MaxValue && Writes.IsEmpty && Reads.IsEmpty && !Detached.HasUnsynced && !_fastDeletes.IsReading && !Applies.IsStalled
        && !Status.HasCorruption && _raft.Configuration.Learners.IsEmpty && Status.Members.Length == 0 && Leases.IsAtRest && Latches.IsEmpty;

    /// <summary>The last entry handed to the WAL in this slice, and Raft's term at that time. The index is 0 if there is none.</summary>
    public (Term Term, LogIndex Index) LastLogged { get; set; }

    /// <summary>The term of the hard state handed to the WAL in this slice.</summary>
    public Term? LoggedHardState { get; set; }

    /// <summary>The commit index that a restart finds, in the WAL or by what is applied.</summary>
    public LogIndex LoggedCommit { get; set; }

    public long NextDeadlineMs => Math.Min(_flowControl.NextCheckMs, _raft.NextDeadlineMs);

    /// <summary><see cref="NextDeadlineMs"/> as of the last slice or tick, so that the shard's timer need not compute it for every replica.</summary>
    public long DueMs { get; set; }

    internal Shard Shard => _shard;

    internal NodeContext Context => _shard.Context;

    public void OnWrite(PendingWrite write)
    {
        if (Latches.Pass(write)) Propose(write);
    }

    private void Propose(PendingWrite write)
    {
        if (Checks.RefusalOf(write, Leases) is { } refusal)
        {
            Refuse(write, refusal);
            return;
        }

        if (write.Fast && !_fastDeletes.TryJudge(write))
        {
            if (!_fastDeletes.TryRead(write)) Refuse(write, WriteEnd.Overloaded(OverloadCause.DiskReads));
            return;
        }

        if (write is { NoteBytes: > 0, IsDetached: false }
            && _firstPolicies.EntryFor(Store, Context.Topology, _raft.Term) is { } policies) Propose(policies);
        var payload = write.Payload;

        // No peer has confirmed our clock, so count on from the last timestamp.
        var ticks = write.IsDetached && !Context.Clock.IsAgreed ? ++_lastTicks : NextTicks();
        WriteOperationView.MakeExpiriesAbsolute(write.Operations, Context.Clock.TtlBeginsMs(ticks));
        if (write.IsDetached)
        {
            Detached.Take(write, ticks);
            return;
        }

        var header = new EntryHeader(EntryKind.Write, write.Fast, Context.Self, ticks) { IsSystem = write.IsSystem, HasId = EntryHeader.MarksId(payload) };
        header = header with { GuardsLocks = Leases.Guards(write) };
        header.Write(payload);
        switch (_raft.Propose(payload.Length, out var index, write.Fast ? _shard.Replication.SendAtMs(_shard.NowMs) : 0))
        {
            case ProposeResult.Accepted:
                Append(index, payload, write.OwnArray);
                Applies.Prefetch(index, payload, isAwaited: !write.Fast);
                if (header.GuardsLocks) Leases.OnLogged(index, payload);
                (write.LoggedNs, Status.LogTicks) = (_shard.NowNs, ticks);
                InWindow.Add(index, write);
                Writes.Add(index, _raft.Term, ticks, write);
                break;
            case ProposeResult.QuotaExceeded:
                Refuse(write, WriteEnd.Overloaded(OverloadCause.UncommittedPerPartition));
                break;
            default:
                Refuse(write, WriteEnd.Refused(WriteVerdict.NotPrimary));
                break;
        }
    }

    /// <param name="node">The node of the sending replica.</param>
    /// <param name="entries">The entries that follow the message.</param>
    /// <param name="around">The array that holds the entries, if the log may take it over. Otherwise null.</param>
    public void OnRaft(NodeId node, in RaftMessage message, ReadOnlySpan<byte> entries, byte[]? around)
    {
        if (message.To != _raft.Self) return;
        _sender.OnMessage(message.From, node);
        if (message.Type != RaftMessageType.Append)
        {
            Leader.TellRaft();
            _raft.Step(message, default, _shard.NowMs);
            if (_raft.HasForked) Context.LogDiverged?.Invoke(Id, node);
            return;
        }

        if (!_flowControl.TryRead(entries, message.EntryCount, out var meta, out var capacity)) return;
        Leader.TellRaft();
        var decision = _raft.Step(message, meta, _shard.NowMs, capacity);
        if (_raft.HasForked) Context.LogDiverged?.Invoke(Id, node);
        if (!decision.Accepted) return;
        if (decision.TruncateFrom is { } from) Truncate(from);
        var index = message.Index + (ulong)decision.FirstNew;
        for (var i = 0; i < decision.FirstNew + decision.NewCount; i++)
        {
            RaftBatch.TryTakeEntry(ref entries, out var term, out var payload);
            if (i < decision.FirstNew) continue;
            index = index.Next;
            AppendOfLeader(term, index, payload, message.EntryCount == 1 ? around : null);
        }
    }

    /// <summary>The WAL is durable through the last entry of an earlier slice. Returns true if that leaves work to do.</summary>
    public bool OnDurable(Term term, LogIndex index, Term hardStateTerm)
    {
        var isNewTerm = hardStateTerm > _durableTerm;
        if (isNewTerm) _durableTerm = hardStateTerm;
        if (hardStateTerm != Term.Zero) _raft.OnHardStateDurable(hardStateTerm);
        if (index.Value != 0)
        {
            _raft.OnDurable(term, index);
            Writes.OnDurable(LogIndex.Min(index, _raft.Durable), Store, Context.Self, _shard.NowNs);
            InWindow.Update(LeadsQuorum);
        }

        return isNewTerm || _raft.HasReady || _shard.MergeQueues.Find(Id) is not null;
    }

    public void OnWriteJudged(PendingWrite write)
    {
        if (_fastDeletes.OnRead(write)) OnWrite(write);
    }

    /// <summary>Proposes an entry that no client asked for, if this replica leads. Of the header, the caller sets only the kind.</summary>
    public void Propose(byte[] payload)
    {
        if (Context.Clock.IsKnown && _raft.Propose(payload.Length, out var index) == ProposeResult.Accepted) AppendOwn(index, payload);
    }

    /// <summary>The same for an entry that frees space. It must leave the WAL the room that elections need.</summary>
    public void ProposeCleanup(byte[] payload)
    {
        if (Checks.TakesRenewals) Propose(payload);
    }

    public void CheckQuorum(ReplicaId[] active) => _raft.CheckQuorum(active, _shard.NowMs);

    public void OnHigherTerm(Term term) => _raft.Observe(term, default, _shard.NowMs);

    public void TransferLeadership(NodeId to, TransferReason reason) => _transfer.TryTo(to, reason);

    public void OnPeer(NodeId node, bool connected)
    {
        if (_raft.Configuration.ReplicaOn(node) is not { } replica) return;
        if (connected) _raft.ResumeReplication(replica);
        else _raft.OnUnreachable(replica, _shard.NowMs);
        if (_raft.HasReady) _shard.MarkDirty(this);
    }

    public void OnPeerReturned(NodeId node)
    {
        if (_raft.Configuration.ReplicaOn(node) is not { } replica) return;
        _raft.OnReturned(replica, _shard.NowMs);
        if (_raft.HasReady) _shard.MarkDirty(this);
    }

    /// <summary>Handles timeouts. Returns true if there is work to do in this slice.</summary>
    public bool Tick()
    {
        if (Leader.IsTakenOver) Writes.OnTakenOver();
        else Writes.Expire(_shard.NowNs);
        Detached.Expire(_shard.NowNs);
        _fastDeletes.End(WriteVerdict.Expired, _shard.NowNs);
        Applies.RetryRead();
        Leases.Tick();
        InWindow.Update(LeadsQuorum);
        if (_transfer.CheckCorruption(Store.Corruption)) _shard.MarkDirty(this);
        _followers.PublishProgress(_shard.NowMs);
        if (!Reads.IsEmpty) Reads.Expire(_shard.NowNs);
        if (_flowControl.HasCapacityAgain())
        {
            ApplyCommitted();
            return true;
        }

        if (_raft.NextDeadlineMs > _shard.NowMs) return !Latches.IsEmpty;
        Leader.TellRaft();
        _raft.Tick(_shard.NowMs);
        return true;
    }

    /// <summary>Handles Raft's Ready until it has no more work in this slice.</summary>
    public void Drain()
    {
        Reads.StartRounds();
        Latches.Advance();
        while (_raft.HasReady)
        {
            var ready = _shard.Ready;
            _raft.TakeReady(ready, _shard.NowMs);
            Reads.TrackLease();
            if (ready.NoOpIndex is { } noOp) AppendOwn(noOp, new byte[EntryHeader.Size]);
            if (ready.MustPersistHardState) _shard.Log.AddHardState(this, ready.HardState!.Value);
            if (Leader.PollChange()) OnLeaderChanged();
            foreach (var outgoing in ready.Messages) _sender.Send(outgoing);
            foreach (var replica in ready.NeedSnapshot) SendSnapshot(replica);
            foreach (var round in ready.ConfirmedReads) Reads.OnConfirmed(round);
            if (ready.ReadsLost) Reads.OnLost();
            Apply();
            Reads.OnApplied();
            Reads.StartRounds();
            Latches.Advance();
        }

        Feeds.Publish();
        if (_shard.MergeQueues.Find(Id) is { } queue) Detached.Advance(queue, _sender.NodeOf(_raft.Leader));
        InWindow.Update(LeadsQuorum);
        PublishStatus();
    }

    /// <summary>How far the voters on other nodes are behind. Empty if this replica does not lead.</summary>
    public IReadOnlyList<(NodeId Node, ReplicationLag Lag)> MeasureLag(long nowNs)
    {
        var lags = _followers.MeasureLag(nowNs);
        PublishStatus();
        return lags;
    }

    /// <summary>Makes sure that later entries of this replica get greater timestamps.</summary>
    public void StampAfter(ulong ticks) => _lastTicks = Math.Max(_lastTicks, ticks);

    /// <summary>Refuses waiting requests, and removes this replica's share from the node's counters. No events arrive afterwards.</summary>
    public void Stop()
    {
        Writes.OnStopped();
        Latches.OnStopped();
        Detached.Expire(long.MaxValue);
        _fastDeletes.End(WriteVerdict.NotPrimary, long.MaxValue);
        Reads.OnLost();
        Applies.OnStopped();
        Feeds.CloseAll();
        Leases.Reset();
        InWindow.OnStopped();
    }

    public void Dispose() => Log.Dispose();

    private void Refuse(PendingWrite write, in WriteEnd end) =>
        write.Completion.Complete(write, end with { Leader = _sender.NodeOf(_raft.Leader) });

    private ulong NextTicks() => _lastTicks = Math.Max(Context.Clock.IsKnown ? Context.Hlc.Now().Ticks : 0, Context.ProvenTicks(_lastTicks) + 1);

    /// <summary>Fills in the header of an entry that this leader is about to log. Each entry needs a later time than the one before.</summary>
    internal void Stamp(EntryKind kind, Span<byte> payload) => new EntryHeader(kind, false, Context.Self, NextTicks()).Write(payload);

    /// <summary>Logs an entry under the index that Raft has just given it.</summary>
    internal void Append(LogIndex index, ReadOnlySpan<byte> payload, byte[]? around = null)
    {
        _shard.Log.Add(this, _raft.Term, index, payload, around);
        LastLogged = (_raft.Term, index);
    }

    private void AppendOfLeader(Term term, LogIndex index, ReadOnlySpan<byte> payload, byte[]? around)
    {
        _shard.Log.Add(this, term, index, payload, around);
        Context.Storage().ChargeWrite(payload.Length);
        LastLogged = (_raft.Term, index);
        var ticks = EntryHeader.Read(payload).Ticks;
        _lastTicks = Math.Max(_lastTicks, ticks);
        Status.LogTicks = ticks;
        Applies.Prefetch(index, payload, isAwaited: false);
    }

    /// <summary>Appends an entry that no client asked for. The caller has set only the kind in its header.</summary>
    private void AppendOwn(LogIndex index, byte[] payload)
    {
        Stamp((EntryKind)payload[0], payload);
        Append(index, payload);
    }

    private void Truncate(LogIndex from)
    {
        Detached.Salvage(from);
        Log.TruncateFrom(from);
        _shard.Log.AddTruncate(this, from);
        LastLogged = default;
        Store.Overlay.Truncate(from);
        Writes.OnTruncated(from);
    }

    private void OnLeaderChanged()
    {
        if (_raft.Leader != _raft.Self) Reads.OnLost();
        PublishStatus();
        Feeds.CloseAll();
        Context.LeaderChanged?.Invoke(Id);
    }

    /// <summary>The log lacks what a follower needs, or the replica is new.</summary>
    /// <remarks>Before the transfer starts, the follower may have got it from an earlier leader's snapshot.</remarks>
    private void SendSnapshot(ReplicaId to)
    {
        var needed = LogIndex.Max(_raft.Log.SnapshotIndex, LogIndex.Max(to.AddedIndex, new LogIndex(1)));
        if (_sender.NodeOf(to) is { IsNone: false } node) _snapshots.Send(Store, node, to, needed);
    }

    private void Apply()
    {
        if (!_flowControl.IsInstalling) Applies.Run();
    }

    /// <summary>Applies entries that were committed while nothing could be applied.</summary>
    public void ApplyCommitted()
    {
        Apply();
        Reads.OnApplied();
    }

    /// <summary>Keeps leadership from a corrupt replica, and repairs it once this leader has applied as much.</summary>
    /// <param name="applied">The leader must not wait for a greater index, because an idle partition never reaches one.</param>
    public void OnReplicaHalted(NodeId node, LogIndex applied)
    {
        if (_raft.Role != RaftRole.Leader || _raft.Configuration.ReplicaOn(node) is not { } replica) return;
        _transfer.NoteCorrupt(replica);
        if (!Applies.IsHalted && _raft.Applied >= applied) _snapshots.Send(Store, node, replica, needed: null);
    }

    public void CompactLog(LogIndex through)
    {
        through = LogIndex.Min(through, _raft.Applied);
        if (through < Log.FirstIndex) return;
        _raft.CompactLog(through);
        Log.CompactThrough(through);
    }

    public void OnSnapshotSent(ReplicaId to, LogIndex index, bool ok) => _raft.OnSnapshotStatus(to, index, ok, _shard.NowMs);

    /// <summary>A snapshot is about to arrive. The replica applies nothing until that is installed or abandoned.</summary>
    /// <param name="ready">Runs when the state may be replaced.</param>
    public void OnSnapshotArriving(Action ready)
    {
        _flowControl.IsInstalling = true;
        Feeds.CloseAll();
        Detached.BeforeSnapshot(ready);
    }

    public void OnSnapshotAbandoned()
    {
        _flowControl.IsInstalling = false;
        ApplyCommitted();
    }

    /// <summary>One manifest edit has made a snapshot the state of this replica.</summary>
    /// <param name="mergedThrough">This node's <see cref="MergeMark"/> in the snapshot.</param>
    public void OnSnapshotInstalled(AppliedState installed, RaftConfiguration configuration, ulong mergedThrough)
    {
        _flowControl.IsInstalling = false;
        Applies.OnInstalled();
        Leases.Reset();
        Status.HasCorruption = false;
        if (!_raft.Log.Holds(installed.Index, installed.Term)) Detached.SalvageAll(); // It may have led for a while since the snapshot was announced.
        Writes.OnSnapshot(installed.Index);
        StampAfter(Math.Max(Store.Applied.LogTime, mergedThrough));
        _shard.MergeQueues.Find(Id)?.OnMerged(mergedThrough);
        if (_raft.OnSnapshotInstalled(installed.Index, installed.Term, configuration)) Log.CompactThrough(installed.Index);
        else
        {
            Log.Reset(installed.Index.Next);
            Store.Overlay.Truncate(installed.Index.Next);
            LastLogged = default;
            _shard.Log.AddSnapshot(this, installed.Index, installed.Term);
        }

        ApplyCommitted();
        Interlocked.Increment(ref Context.Counters.SnapshotsInstalled);
        Context.Log.Info($"partition {Id.Value}: installed a snapshot at index {installed.Index}");
    }

    private void PublishStatus()
    {
        Reads.TrackLease();
        if (!ReferenceEquals(Status.Configuration, _raft.Configuration)) Status.Configuration = _raft.Configuration;
        _transfer.Track();
        Status.Publish(new ReplicaState(
            _raft.Role, _raft.Term, _durableTerm, _sender.NodeOf(_raft.Leader), _raft.Log.LastIndex, _raft.Log.LastTerm, _raft.Commit, _raft.Applied,
            _raft.Log.TermAt(_raft.Applied), !_raft.TransferTarget.IsNone, _followers.IsUndecided || _followers.IsAlone, _lastTicks));
    }
}
