using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Snapshots;

/// <summary>How far a copy of a partition to a node is.</summary>
/// <param name="BlockedReason">Why it has not begun.</param>
internal readonly record struct SnapshotProgress(long SentBytes, MoveObstacle BlockedReason);

/// <summary>
/// Sends snapshots, a few at a time. The others wait, also for the receiver: it says at once if it has no room for one more. Until then a copy costs
/// nothing. Runs on the thread of <see cref="SnapshotTransfer"/>.
/// </summary>
/// <param name="firstStream">Greater than the streams of earlier starts.</param>
/// <param name="keepLog">Keeps a partition's log from an index on, even beyond its budget. Null ends this.</param>
/// <param name="runAfter">Runs something on that thread after some ns.</param>
/// <param name="isUp">Whether a node is heard.</param>
internal sealed class SnapshotSender(
    NodeContext context, ulong firstStream, ReplicaMap replicaMap, Action<PartitionId, LogIndex?> keepLog, Action<long, Action> runAfter,
    Func<NodeId, bool> isUp) : IDisposable
{
    private const uint Window = 4;
    private const int MaxSending = 4;

    /// <summary>How long the log behind a snapshot is kept, so that the replica can read the rest.</summary>
    private const long TailNs = 30_000_000_000;

    /// <summary>How long a receiver may take to answer whether a copy may come.</summary>
    private const long AnswerNs = 10_000_000_000;

    /// <summary>When a busy receiver is asked again.</summary>
    private const long BusyPauseNs = 100_000_000;

    /// <summary>
    /// When a partition is read again that could not be read, because another replica may lead by then; and when a damaged replica gets another copy.
    /// </summary>
    private const long CorruptPauseNs = 5_000_000_000;

    /// <summary>Somebody may free space at any time, and a question costs little.</summary>
    private const long FullPauseNs = 2_000_000_000;

    private const long MinuteNs = 60_000_000_000;

    private readonly Dictionary<ulong, OutgoingSnapshot> _outgoing = [];
    private readonly List<OutgoingSnapshot> _waiting = [];

    /// <summary>The partitions whose log is kept: while they are copied, and at least until then.</summary>
    private readonly Dictionary<PartitionId, long> _keptUntilNs = [];

    private readonly Dictionary<(PartitionId Partition, NodeId Node), Failures> _failures = [];
    private readonly ByteBuffer _buffer = new();
    private readonly BackgroundThrottle _pace = new(context, context.Options.MoveRate);
    private ulong _nextStream = firstStream;

    /// <summary>Of all copies under way, or waiting. Any thread may read it.</summary>
    public ConcurrentDictionary<(PartitionId Partition, NodeId To), SnapshotProgress> States { get; } = [];

    private readonly record struct Failures(int Count, long RetryNs);

    public void OnPeerLost(NodeId node)
    {
        foreach (var outgoing in _outgoing.Values.Where(o => o.Node == node).ToList()) End(outgoing, false);
    }

    public void Forget(PartitionId partition)
    {
        foreach (var outgoing in _outgoing.Values.Where(o => o.Partition == partition).ToList()) End(outgoing, false);
        LetLogGo(partition);
    }

    public void Tick()
    {
        var now = context.Clock.BootTimeNs;
        foreach (var outgoing in _outgoing.Values.Where(o => IsSilent(o, now) || !MayGoOn(o)).ToList()) End(outgoing, false);
        foreach (var partition in _keptUntilNs.Where(kept => kept.Value < now && !IsCopying(kept.Key)).Select(kept => kept.Key).ToList()) LetLogGo(partition);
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
        while (_outgoing.Count < MaxSending && _waiting.Where(o => MayAsk(o, now)).MaxBy(PriorityOf) is { } next)
        {
            _waiting.Remove(next);
            Ask(next);
        }
    }

    /// <summary>
    /// It may have waited for long. The replica here may be closed by now, or no longer lead, or the other one may have been removed. If Raft still
    /// wants the copy, it asks again.
    /// </summary>
    private bool IsUnwanted(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is { } held && held.Store == next.Store && held.Status.Read().Role == RaftRole.Leader
            && held.Status.Configuration.Contains(next.To)) return false;
        States.TryRemove(next.Key, out _);
        Tell(next, false);
        return true;
    }

    /// <summary>One question at a time goes to a node, because the answer is mostly the same for all.</summary>
    private bool MayAsk(OutgoingSnapshot next, long now) =>
        next.NotBeforeNs <= now && isUp(next.Node) && !_outgoing.Values.Any(o => o.Node == next.Node && o.Export is null) && MayCopy(next);

    /// <summary>
    /// A damaged copy would not arrive. A damaged replica still stores the log, but not while it is replaced. So one after the other is replaced, while all
    /// others are up, unless there is no majority anyway. And where replicas differ, and nobody knows which is right, none is replaced.
    /// </summary>
    private bool MayCopy(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is not { Status: { HasCorruption: false } status }) return false;
        if (next.Needed is not null) return true;
        if (status.ReplicasDiffer || _outgoing.Values.Any(o => o.Partition == next.Partition)) return false;
        return status.Read().IsUndecided || CanSpareOne(status);
    }

    /// <summary>Another replica may fail while a damaged one is replaced. Then the damaged one must store the log again at once, because it is half of the majority.</summary>
    private bool MayGoOn(OutgoingSnapshot copy) =>
        copy.Needed is not null || replicaMap.Find(copy.Partition) is not { Status: var status } || status.Read().IsUndecided || CanSpareOne(status);

    private bool CanSpareOne(ReplicaStatus status) => status.Configuration.Voters.All(voter => isUp(voter.Node));

    /// <summary>Of the urgent snapshots, that one goes first whose partition has the most entries that wait for a majority: clients wait for them.</summary>
    private ulong PriorityOf(OutgoingSnapshot next)
    {
        if (replicaMap.Find(next.Partition) is not { Status: var status } || !SnapshotTransfer.IsUrgent(status.Configuration, next.To, isUp)) return 0;
        var seen = status.Read();
        return 1 + seen.LastIndex.Value - LogIndex.Min(seen.Commit, seen.LastIndex).Value;
    }

    private void Ask(OutgoingSnapshot next)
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
            case SnapshotAnswer.GoOn:
                SendParts(outgoing);
                break;
            case SnapshotAnswer.Installed:
                // A disk that has damaged one copy may damage the next one, too.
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

    /// <summary>The receiver cannot take the copy now. It is asked again later, also for the others if it has no place for any.</summary>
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
    /// The receiver cannot store the copy. The next attempt comes at once, the one after that in a minute, then in two and so on, up to an hour. A broken
    /// connection does not count, because it says nothing about the next attempt.
    /// </summary>
    private void Fail(OutgoingSnapshot outgoing)
    {
        var count = _failures.GetValueOrDefault(outgoing.Key).Count + 1;
        var pauseNs = count < 2 ? 0 : Math.Min(MinuteNs << Math.Min(count - 2, 6), 60 * MinuteNs);
        _failures[outgoing.Key] = new Failures(count, context.Clock.BootTimeNs + pauseNs);
        End(outgoing, false);
    }

    private void End(OutgoingSnapshot outgoing, bool ok)
    {
        if (!_outgoing.Remove(outgoing.Stream)) return;
        outgoing.HasEnded = true;
        States.TryRemove(outgoing.Key, out _);
        if (!ok) context.Transport.TrySend(outgoing.Node, PeerLane.Bulk, PeerFrame.SnapshotPart, outgoing.Stream, [0, 0, 0, 0, SnapshotTransfer.GivenUp]);
        if (outgoing.Export is { } export)
        {
            export.Dispose();
            if (ok)
            {
                Interlocked.Increment(ref context.Counters.SnapshotsSent);
                _keptUntilNs[outgoing.Partition] = context.Clock.BootTimeNs + TailNs;
            }
        }

        Tell(outgoing, ok);
        StartWaiting();
    }

    private void Tell(OutgoingSnapshot outgoing, bool ok)
    {
        var (to, index) = (outgoing.To, outgoing.Index);
        replicaMap.Find(outgoing.Partition)?.Post(replica => replica.OnSnapshotSent(to, index, ok));
    }

    private bool IsCopying(PartitionId partition) => _outgoing.Values.Any(o => o.Partition == partition && o.Export is not null);

    /// <summary>
    /// A snapshot needs the log behind it. Otherwise it would be too old when it arrives, and another one would have to follow, again and again. The
    /// start of the oldest stream counts.
    /// </summary>
    private void KeepLog(PartitionId partition, LogIndex from)
    {
        if (_keptUntilNs.TryAdd(partition, 0)) keepLog(partition, from);
    }

    private void LetLogGo(PartitionId partition)
    {
        if (_keptUntilNs.Remove(partition)) keepLog(partition, null);
    }
}
