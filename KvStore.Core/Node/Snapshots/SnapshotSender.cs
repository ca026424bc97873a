using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Snapshots;

/// <summary>The progress of a snapshot to a node.</summary>
/// <param name="BlockedReason">Why it has not begun.</param>
internal readonly record struct SnapshotProgress(long SentBytes, MoveObstacle BlockedReason);

/// <summary>
/// Sends snapshots, a few at a time. The others are queued, as are those whose receiver has no capacity now. A queued snapshot pins nothing. Runs on the
/// thread of <see cref="SnapshotTransfer"/>.
/// </summary>
/// <param name="firstStream">A stream id greater than those of earlier starts.</param>
/// <param name="keepLog">Keeps a partition's log from an index on, even beyond its budget. Null ends this.</param>
/// <param name="runAfter">Runs work on that thread after a delay in ns.</param>
/// <param name="isUp">Whether a node sends heartbeats.</param>
internal sealed class SnapshotSender(
    NodeContext context, ulong firstStream, ReplicaMap replicaMap, Action<PartitionId, LogIndex?> keepLog, Action<long, Action> runAfter,
    Func<NodeId, bool> isUp) : IDisposable
{
    private const uint Window = 4;
    private const int MaxSending = 4;

    /// <summary>How long the log after a snapshot is retained, so that the follower can catch up from it.</summary>
    private const long TailNs = 30_000_000_000;

    /// <summary>How long a receiver may take to answer an offer.</summary>
    private const long AnswerNs = 10_000_000_000;

    /// <summary>The pause before a busy receiver gets another offer.</summary>
    private const long BusyPauseNs = 100_000_000;

    /// <summary>
    /// The pause before an unreadable partition is read again, because another replica may lead by then. A corrupt replica waits as long between two
    /// snapshots.
    /// </summary>
    private const long CorruptPauseNs = 5_000_000_000;

    /// <summary>The pause after a receiver lacked disk space. An operator may free some at any time, and an offer costs little.</summary>
    private const long FullPauseNs = 2_000_000_000;

    private static readonly Backoff s_pauses = new(TimeSpan.FromMinutes(1), TimeSpan.FromHours(1));

    private readonly Dictionary<ulong, OutgoingSnapshot> _outgoing = [];
    private readonly List<OutgoingSnapshot> _waiting = [];

    /// <summary>The partitions whose log is retained: while a snapshot is in flight, and at least until the given time.</summary>
    private readonly Dictionary<PartitionId, long> _keptUntilNs = [];

    private readonly Dictionary<(PartitionId Partition, NodeId Node), Failures> _failures = [];
    private readonly ByteBuffer _buffer = new();
    private readonly BackgroundThrottle _pace = new(context, context.Options.MoveRate);
    private ulong _nextStream = firstStream;

    /// <summary>The progress of all queued and running transfers. Any thread may read it.</summary>
    public ConcurrentDictionary<(PartitionId Partition, NodeId To), SnapshotProgress> States { get; } = [];

    public bool NeedsTicks => _outgoing.Count + _waiting.Count + _keptUntilNs.Count > 0;

    private readonly record struct Failures(int Count, long RetryNs);

    public void OnPeerLost(NodeId node)
    {
        foreach (var outgoing in _outgoing.Values.Where(o => o.Node == node).ToList()) End(outgoing, false);
    }

    public void Forget(PartitionId partition)
    {
        foreach (var outgoing in _outgoing.Values.Where(o => o.Partition == partition).ToList()) End(outgoing, false);
        ReleaseLog(partition);
    }

    public void Tick()
    {
        var now = context.Clock.BootTimeNs;
        foreach (var outgoing in _outgoing.Values.Where(o => IsSilent(o, now) || !MayContinue(o)).ToList()) End(outgoing, false);
        foreach (var partition in _keptUntilNs.Where(kept => kept.Value < now && !IsSending(kept.Key)).Select(kept => kept.Key).ToList()) ReleaseLog(partition);
        StartWaiting();
    }

    /// <summary>Before some answers, the receiver syncs several files.</summary>
    private bool IsSilent(OutgoingSnapshot outgoing, long now) =>
        now - outgoing.LastAckNs > (outgoing.Export is null ? AnswerNs : SnapshotTransfer.SilenceNs) + (8 * (context.SyncNsOf(outgoing.Node) ?? 0));

    public void Dispose()
    {
        foreach (var outgoing in _outgoing.Values) outgoing.Export?.Dispose();
    }

    public void Send(PartitionStore store, NodeId node, ReplicaId to, LogIndex? needed)
    {
        if (_waiting.Find(o => o.Store == store && o.To == to) is { } waiting)
        {
            waiting.Needed ??= needed;
            return;
        }

        if (_outgoing.Values.Any(o => o.Store == store && o.To == to)) return;
        var next = new OutgoingSnapshot { Store = store, Node = node, To = to, Needed = needed };
        var failures = _failures.GetValueOrDefault(next.Key);
        Await(next, failures.RetryNs, failures.Count > 1 ? MoveObstacle.CopyFailed : MoveObstacle.OthersFirst);
        StartWaiting();
    }

    private void Await(OutgoingSnapshot next, long notBeforeNs, MoveObstacle blockedReason)
    {
        next.NotBeforeNs = notBeforeNs;
        States[next.Key] = new SnapshotProgress(0, blockedReason);
        _waiting.Add(next);
    }

    private void StartWaiting()
    {
        _waiting.RemoveAll(IsUnwanted);
        var now = context.Clock.BootTimeNs;
        while (_outgoing.Count < MaxSending && _waiting.Where(o => MayOffer(o, now)).MaxBy(PriorityOf) is { } next)
        {
            _waiting.Remove(next);
            Offer(next);
        }
    }

    /// <summary>
    /// A snapshot may have been queued for long. The local replica may be closed by now, or no longer lead, or the receiver may have been removed. If Raft
    /// still needs the snapshot, it asks again.
    /// </summary>
    private bool IsUnwanted(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is { } held && held.Store == next.Store && held.Status.Read().Role == RaftRole.Leader
            && held.Status.Configuration.Contains(next.To)) return false;
        States.TryRemove(next.Key, out _);
        Report(next, false);
        return true;
    }

    /// <summary>A node gets one offer at a time, because its answer is mostly the same for all.</summary>
    private bool MayOffer(OutgoingSnapshot next, long now) =>
        next.NotBeforeNs <= now && isUp(next.Node) && !_outgoing.Values.Any(o => o.Node == next.Node && o.Export is null) && MaySend(next);

    /// <summary>
    /// A corrupt replica cannot send a snapshot. It still stores the log, but not while it installs one. So corrupt replicas are repaired one at a time, and
    /// only while all voters are up, unless there is no majority anyway. If replicas differ and no majority agrees, none is repaired.
    /// </summary>
    private bool MaySend(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is not { Status: { HasCorruption: false } status }) return false;
        if (next.Needed is not null) return true;
        if (status.ReplicasDiffer || _outgoing.Values.Any(o => o.Partition == next.Partition)) return false;
        return status.Read().IsUndecided || AreAllVotersUp(status);
    }

    /// <summary>
    /// Another replica may fail while a corrupt one is repaired. Then the corrupt one must store the log again at once, because it is half of the majority.
    /// </summary>
    private bool MayContinue(OutgoingSnapshot outgoing) =>
        outgoing.Needed is not null || replicaMap.Find(outgoing.Partition) is not { Status: var status } || status.Read().IsUndecided || AreAllVotersUp(status);

    private bool AreAllVotersUp(ReplicaStatus status) => status.Configuration.Voters.All(voter => isUp(voter.Node));

    /// <summary>Of the urgent snapshots, that one goes first whose partition has the most entries that wait for a majority: clients wait for them.</summary>
    private ulong PriorityOf(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is not { Status: var status } || !SnapshotTransfer.IsUrgent(status.Configuration, next.To, isUp)) return 0;
        var seen = status.Read();
        return 1 + seen.LastIndex.Value - LogIndex.Min(seen.Commit, seen.LastIndex).Value;
    }

    private void Offer(OutgoingSnapshot next)
    {
        _buffer.Clear();
        next.WriteBegin(_nextStream++, _buffer);
        next.LastAckNs = context.Clock.BootTimeNs;
        _outgoing.Add(next.Stream, next);
        if (!context.Transport.TrySend(next.Node, PeerLane.Bulk, PeerFrame.SnapshotBegin, next.Stream, _buffer.Written)) End(next, false);
    }

    public void OnAck(NodeId from, ulong stream, ReadOnlySpan<byte> body)
    {
        if (body.Length < SnapshotTransfer.AckBytes || !_outgoing.TryGetValue(stream, out var outgoing) || outgoing.Node != from) return;
        outgoing.LastAckNs = context.Clock.BootTimeNs;
        var reader = new WireReader(body);
        outgoing.Wanted = reader.ReadUInt32();
        var answer = (SnapshotAnswer)reader.ReadUInt8();
        switch (answer)
        {
            case SnapshotAnswer.Continue:
                SendParts(outgoing);
                break;
            case SnapshotAnswer.Installed:
                // A disk that has corrupted one snapshot may corrupt the next one, too.
                if (outgoing is { Needed: null, Export: not null }) _failures[outgoing.Key] = new Failures(0, context.Clock.BootTimeNs + CorruptPauseNs);
                else _failures.Remove(outgoing.Key);
                End(outgoing, true);
                break;
            case SnapshotAnswer.Busy or SnapshotAnswer.Full or SnapshotAnswer.Later when outgoing.Export is null:
                Postpone(outgoing, answer);
                break;
            case SnapshotAnswer.Later:
                End(outgoing, false);
                break;
            default:
                Fail(outgoing);
                break;
        }
    }

    private void SendParts(OutgoingSnapshot outgoing)
    {
        if (outgoing.IsPaused) return;
        try
        {
            if (outgoing is { HasEnded: false, Export: null }) Open(outgoing);
            while (!outgoing.HasEnded && outgoing.Sent < outgoing.Wanted + Window)
            {
                if (!SendPart(outgoing)) return;
                if (_pace.Take(_buffer.Length) is not (> 0 and var pauseNs)) continue;
                outgoing.IsPaused = true;
                runAfter(pauseNs, () =>
                {
                    outgoing.IsPaused = false;
                    SendParts(outgoing);
                });
                return;
            }
        }
        catch (IOException corruption) when (corruption is CorruptionException or DiskException)
        {
            context.Log.Warn($"partition {outgoing.Partition.Value}: no snapshot for {context.NameOf(outgoing.Node)}: {corruption.Message}");
            _failures[outgoing.Key] = _failures.GetValueOrDefault(outgoing.Key) with { RetryNs = context.Clock.BootTimeNs + CorruptPauseNs };
            End(outgoing, false);
            if (CorruptionException.Of(corruption) is { } met) outgoing.Store.Report(met);
        }
    }

    private void Open(OutgoingSnapshot outgoing)
    {
        outgoing.Open();
        KeepLog(outgoing.Partition, outgoing.Index.Next);
        context.Log.Info($"partition {outgoing.Partition.Value}: sending {context.NameOf(outgoing.Node)} a snapshot at index {outgoing.Index}");
    }

    private bool SendPart(OutgoingSnapshot outgoing)
    {
        _buffer.Clear();
        var bytes = outgoing.WritePart(_buffer);
        States[outgoing.Key] = new SnapshotProgress(States.GetValueOrDefault(outgoing.Key).SentBytes + bytes, MoveObstacle.None);
        if (context.Transport.TrySend(outgoing.Node, PeerLane.Bulk, PeerFrame.SnapshotPart, outgoing.Stream, _buffer.Written)) return true;
        End(outgoing, false);
        return false;
    }

    /// <summary>Queues a snapshot again that the receiver cannot take now. If the receiver is busy, its other snapshots wait too.</summary>
    private void Postpone(OutgoingSnapshot outgoing, SnapshotAnswer answer)
    {
        _outgoing.Remove(outgoing.Stream);
        var isFull = answer == SnapshotAnswer.Full;
        var untilNs = context.Clock.BootTimeNs + (isFull ? FullPauseNs : BusyPauseNs);
        Await(outgoing, untilNs, isFull ? MoveObstacle.NodeIsFull : MoveObstacle.OthersFirst);
        foreach (var other in _waiting)
            if (answer == SnapshotAnswer.Busy && other.Node == outgoing.Node) other.NotBeforeNs = Math.Max(other.NotBeforeNs, untilNs);
        StartWaiting();
    }

    /// <summary>
    /// The receiver cannot store the snapshot. The next attempt comes at once, the one after that in a minute, then in two and so on, up to an hour. A broken
    /// connection does not count, because it says nothing about the next attempt.
    /// </summary>
    private void Fail(OutgoingSnapshot outgoing)
    {
        var count = _failures.GetValueOrDefault(outgoing.Key).Count + 1;
        var pauseNs = count < 2 ? 0 : (long)s_pauses.After(count - 2).TotalNanoseconds;
        _failures[outgoing.Key] = new Failures(count, context.Clock.BootTimeNs + pauseNs);
        End(outgoing, false);
    }

    private void End(OutgoingSnapshot outgoing, bool ok)
    {
        if (!_outgoing.Remove(outgoing.Stream)) return;
        outgoing.HasEnded = true;
        States.TryRemove(outgoing.Key, out _);
        if (!ok) context.Transport.TrySend(outgoing.Node, PeerLane.Bulk, PeerFrame.SnapshotPart, outgoing.Stream, [0, 0, 0, 0, SnapshotTransfer.Aborted]);
        if (outgoing.Export is { } export)
        {
            export.Dispose();
            if (ok)
            {
                Interlocked.Increment(ref context.Counters.SnapshotsSent);
                _keptUntilNs[outgoing.Partition] = context.Clock.BootTimeNs + TailNs;
            }
        }

        Report(outgoing, ok);
        StartWaiting();
    }

    private void Report(OutgoingSnapshot outgoing, bool ok)
    {
        var (to, index) = (outgoing.To, outgoing.Index);
        replicaMap.Find(outgoing.Partition)?.Post(replica => replica.OnSnapshotSent(to, index, ok));
    }

    private bool IsSending(PartitionId partition) => _outgoing.Values.Any(o => o.Partition == partition && o.Export is not null);

    /// <summary>
    /// Retains the log after a snapshot. Otherwise the snapshot could be too old when it arrives, and so could each later one. The oldest stream sets the
    /// index.
    /// </summary>
    private void KeepLog(PartitionId partition, LogIndex from)
    {
        if (_keptUntilNs.TryAdd(partition, 0)) keepLog(partition, from);
    }

    private void ReleaseLog(PartitionId partition)
    {
        if (_keptUntilNs.Remove(partition)) keepLog(partition, null);
    }
}
