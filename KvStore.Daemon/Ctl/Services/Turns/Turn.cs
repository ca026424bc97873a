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
    private const int LongestJitterMs = 500;

    private static readonly TimeSpan s_retryPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(15);

    /// <summary>What the watch of the key shows. Null while it has no current state.</summary>
    private Sighting? _seen;

    /// <summary>Why the token cannot take the turn, or null.</summary>
    private string? _denial;

    private TurnNeed _need;

    /// <summary>The write in flight, or null.</summary>
    private WriteKind? _writing;

    /// <summary>The earliest time of the next write. Null until one is wanted.</summary>
    private TimeSpan? _writeAt;

    /// <summary>Since when this process has waited without a change of the key. Null unless it waits.</summary>
    private TimeSpan? _waitsSince;

    /// <summary>Whether a put was acknowledged, and no stop has followed it yet.</summary>
    public bool IsGranted { get; private set; }

    /// <summary>When <see cref="Step"/> has a write, or null.</summary>
    public TimeSpan? Due => _writing is null ? _writeAt : null;

    /// <summary>When a wait becomes a failure, or null.</summary>
    public TimeSpan? PatienceEnd => _waitsSince + s_patience + trial;

    /// <summary>Whether another process has the turn.</summary>
    public bool IsTaken => _seen?.Holder is not null && !IsOwn;

    private bool IsOwn => _seen?.Holder is { } holder
        && (holder.Process.Id == self.Process.Id || (holder.Precedes(self) && !_seen.IsWriterRunning));

    /// <summary>The watch is current, and shows this record, or none.</summary>
    /// <param name="isWriterRunning">See <see cref="TurnRecord.IsWriterRunning"/>.</param>
    public void OnSeen(ScanRecord? record, bool isWriterRunning = false)
    {
        if (_seen is null || _seen.Revision != record?.Revision) (_writeAt, _waitsSince) = (null, null);
        var holder = TurnRecord.Decode(record?.Value ?? default);
        (_seen, _denial) = (new(record?.Revision, holder, isWriterRunning), null);
    }

    public void OnStale() => _seen = null;

    /// <param name="denial">Names the missing right, and the remedy.</param>
    public void OnDenied(string denial) => (_seen, _denial) = (null, denial);

    /// <param name="isApplied">False also if the outcome is unknown. The watch shows a write that arrives late.</param>
    public void OnWritten(bool isApplied, TimeSpan now) =>
        (IsGranted, _writing, _writeAt) = (isApplied && _writing == WriteKind.Put, null, now + s_retryPause);

    /// <returns>Whether the program may stop now, and a strong write to send.</returns>
    public (bool MayStop, WriteOperation? Write) Step(TurnNeed need, TimeSpan now)
    {
        // Only an acknowledged put allows a stop. The watch may be stale, and another process may have the turn.
        var mayStop = IsGranted && need == TurnNeed.Take;
        IsGranted = false;
        _need = mayStop ? TurnNeed.Keep : need;
        _waitsSince = _need is TurnNeed.Take or TurnNeed.Later ? _waitsSince ?? now : null;
        if (_writing is not null) return (mayStop, null);
        var isFree = _seen is { Revision: null };
        var puts = _need == TurnNeed.Take && (isFree || IsOwn);
        var deletes = _need == TurnNeed.Release && IsOwn;
        _writeAt = puts || deletes
            ? _writeAt ?? now + TimeSpan.FromMilliseconds(isFree ? jitter.Next(LongestJitterMs) : 0)
            : null;
        return (mayStop, now >= _writeAt ? Write(puts, now) : null);
    }

    /// <summary>Adds to a report whether the service has the turn, or why it waits.</summary>
    public ServiceStanding Amend(ServiceStanding standing, TimeSpan now)
    {
        if (IsOwn) return standing with { Marks = standing.Marks | ServiceMarks.HasTurn };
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
    private sealed record Sighting(WireRevision? Revision, TurnRecord? Holder, bool IsWriterRunning);
}
