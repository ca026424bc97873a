using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>
/// Lets the instances of a service stop for a change one at a time (docs/decisions/056-rolling-restarts.md). It has no
/// I/O, and takes the time since the host's boot as a parameter.
/// </summary>
/// <param name="trial">How long a healthy holder keeps the turn.</param>
internal sealed class Turn(byte[] key, TurnRecord self, TimeSpan trial, Random jitter)
{
    /// <summary>All waiters see a free turn at once. With jitter, most see the first put, and send none.</summary>
    private const int LongestJitterMs = 400;

    /// <summary>An instance that blocks the rollout comes first.</summary>
    private const int ShortestJitterMs = 100;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_needlessAfter = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(15);

    /// <summary>What the watch of the key shows. Null while it has no current state.</summary>
    private Sighting? _seen;

    /// <summary>Why the token cannot take the turn, or null.</summary>
    private string? _denial;

    /// <summary>Whether the nodes keep no turn for this service yet.</summary>
    private bool _isWaived;

    /// <summary>The last predecessor that is known to have ended.</summary>
    private ulong? _ended;

    /// <summary>Whether a put was acknowledged, the values were read after it, and no stop has followed yet.</summary>
    private bool _isGranted;

    private TurnNeed _need;

    /// <summary>The write in flight, or the put whose read is. Otherwise null.</summary>
    private WriteKind? _writing;

    /// <summary>The earliest time of the next write. Null until one is wanted.</summary>
    private TimeSpan? _writeAt;

    /// <summary>Since when this process has waited without a change of the key. Null unless it waits.</summary>
    private TimeSpan? _waitsSince;

    /// <summary>Since when this process has run the latest values beside another's unchanged turn, or null.</summary>
    private TimeSpan? _doneSince;

    /// <summary>Whether that has lasted so long that the turn holds no change back.</summary>
    private bool _isNeedless;

    /// <summary>When <see cref="Step"/> has work, or null.</summary>
    public TimeSpan? Due => _writing is not null ? null : _writeAt ?? (_doneSince + s_needlessAfter);

    /// <summary>When a wait becomes a failure, or null.</summary>
    public TimeSpan? PatienceEnd => _waitsSince + s_patience + trial;

    /// <summary>Whether another process has the turn.</summary>
    public bool IsTaken => _seen?.Holder is not null && !IsOwn;

    /// <summary>The holder, if this process may inherit its turn once it has ended.</summary>
    public TurnRecord? Predecessor =>
        _seen?.Holder is { } holder && !IsOwn && (holder.Precedes(self) || _isNeedless) ? holder : null;

    private bool IsOwn => _seen?.Holder?.Process.Id is { } holder && (holder == self.Process.Id || holder == _ended);

    /// <summary>The watch is current, and shows this record, or none.</summary>
    public void OnSeen(ScanRecord? record)
    {
        if (_seen is null || _seen.Revision != record?.Revision)
            (_writeAt, _waitsSince, _doneSince, _isNeedless) = (null, null, null, false);
        (_seen, _denial, _isWaived) = (new(record?.Revision, TurnRecord.Decode(record?.Value ?? default)), null, false);
    }

    public void OnStale() => _seen = null;

    /// <param name="denial">Names the missing right, and the remedy.</param>
    public void OnDenied(string denial) => (_seen, _denial, _isWaived) = (null, denial, false);

    /// <summary>The cluster's feature level is too low for a derived key, so the program restarts at once.</summary>
    public void OnWaived() => (_seen, _denial, _isWaived) = (null, null, true);

    /// <summary>Says what has become of the <see cref="Predecessor"/>.</summary>
    /// <param name="isRunning">Whether /proc shows it. That is asked only within its pid namespace.</param>
    /// <param name="others">The reports, if they were asked for.</param>
    public void OnPredecessor(TurnRecord writer, bool isRunning, OtherInstances? others)
    {
        // A container that was stopped in its turn returns under another host name.
        var hasEnded = !writer.Precedes(self) ? writer == Predecessor && others?.HasRetired(writer.Process) == true
            : writer.IsVisibleTo(self) ? !isRunning
            : others?.HasEnded(writer.Process) == true;
        if (hasEnded) _ended = writer.Process.Id;
    }

    /// <param name="isApplied">False also if the outcome is unknown. The watch shows a write that arrives late.</param>
    /// <returns>Whether to read the values again for <see cref="OnRead"/>. An undo may not have arrived.</returns>
    public bool OnWritten(bool isApplied, TimeSpan now)
    {
        if (isApplied && _writing == WriteKind.Put) return true;
        OnRead(isFresh: false, now);
        return false;
    }

    public void OnRead(bool isFresh, TimeSpan now) =>
        (_isGranted, _writing, _writeAt) = (isFresh, null, now + s_retryPause);

    /// <returns>Whether the program may stop now, and a strong write to send.</returns>
    public (bool MayStop, WriteOperation? Write) Step(TurnNeed need, TimeSpan now)
    {
        // Only an acknowledged put allows a stop. The watch may be stale, and another process may have the turn.
        var mayStop = (_isGranted && need == TurnNeed.Take) || (_isWaived && need is TurnNeed.Take or TurnNeed.Later);
        _isGranted = false;
        _need = mayStop ? TurnNeed.Keep : need;
        _waitsSince = _need is TurnNeed.Take or TurnNeed.Later ? _waitsSince ?? now : null;
        _isNeedless |= _need == TurnNeed.Release && IsTaken && now >= _doneSince + s_needlessAfter;
        _doneSince = _need == TurnNeed.Release && IsTaken && !_isNeedless ? _doneSince ?? now : null;
        if (_writing is not null) return (mayStop, null);
        var isFree = _seen is { Revision: null };
        var puts = (_need == TurnNeed.Take && (isFree || IsOwn)) || (_need == TurnNeed.Block && isFree);
        var deletes = _need == TurnNeed.Release && IsOwn;
        _writeAt = puts || deletes
            ? _writeAt ?? now + TimeSpan.FromMilliseconds(
                isFree && _need == TurnNeed.Take ? ShortestJitterMs + jitter.Next(LongestJitterMs) : 0)
            : null;
        return (mayStop, now >= _writeAt ? Write(puts, now) : null);
    }

    /// <summary>Adds to a report whether the service has the turn, or why it waits.</summary>
    public ServiceStanding Amend(ServiceStanding standing, TimeSpan now)
    {
        if (_isWaived) return standing.With(ServiceMarks.LacksTurns);
        if (IsOwn) return standing.With(ServiceMarks.HasTurn);
        if (_need is not (TurnNeed.Take or TurnNeed.Later) || standing.State == ServiceState.Rejected) return standing;
        var isHopeless = _denial is not null || (_seen is not null && now >= PatienceEnd);
        return standing with
        {
            State = isHopeless ? ServiceState.Rejected : ServiceState.Behind,
            Reason = Obstacle(),
            Marks = standing.Marks | ServiceMarks.AwaitsTurn,
        };
    }

    private string Obstacle() => _denial ?? _seen switch
    {
        { Holder.Process.Host: var host } => $"{new TurnWait(host, $"sudo kvctl delete {KeyEncoding.ForShell(key)}")}",
        { Revision: not null } =>
            $"{TurnWait.Waiting}, but '{ServiceStatus.Text(key)}' has other data: give --rolling a key of its own",
        null => $"{TurnWait.Waiting}, which needs a majority of the nodes",
        _ => TurnWait.Waiting,
    };

    private WriteOperation Write(bool puts, TimeSpan now)
    {
        _writing = puts ? WriteKind.Put : WriteKind.Delete;
        var unchanged = _seen!.Revision is { } revision ? WriteCondition.IfRevision(revision) : WriteCondition.IfAbsent;
        var value = puts ? (self with { SentMs = (long)now.TotalMilliseconds }).Encode() : [];
        return new WriteOperation(_writing.Value, key, value, Condition: unchanged);
    }

    /// <param name="Revision">Null if the key has no record.</param>
    /// <param name="Holder">Null also if the record is no turn.</param>
    private sealed record Sighting(WireRevision? Revision, TurnRecord? Holder);
}
