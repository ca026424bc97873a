using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>
/// Decides when the command of a watch runs: until it has succeeded with the latest records. It has no I/O, and takes
/// the time as a parameter.
/// </summary>
internal sealed class RunChoice
{
    private const int FailuresToReject = 3;

    /// <summary>A run that holds back a change for this long is stalled.</summary>
    private static readonly TimeSpan s_stallTime = TimeSpan.FromMinutes(1);

    private Backoff _backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
    private Copy? _latest;

    /// <summary>The records of the present run, or of the last one.</summary>
    private Copy? _tried;

    /// <summary>Whether keys or values of <see cref="_latest"/> differ from those of <see cref="_tried"/>.</summary>
    private bool _differs;

    private bool _isStale;
    private Phase _phase;

    /// <summary>The failed runs in a row with the latest values, and how the last one has ended.</summary>
    private (int Count, string Reason) _failures = (0, "");

    private enum Phase
    {
        /// <summary>A run is due, whatever the records are. A failed one may have done half of its work.</summary>
        Due,

        Running,
        Stalled,
        Succeeded,
        Pausing,
    }

    public static string Stall => $"has held back a change for over {SpokenDuration.Of(s_stallTime)}";

    /// <summary>Whether a run is due that needs no turn: the first one, or the repetition of a failed one.</summary>
    public bool MustRun => _latest is not null && _phase == Phase.Due && !_differs;

    /// <summary>Whether the records have changed since the last run. A failed run may leave its service up.</summary>
    public bool WantsRun => _phase is Phase.Succeeded or Phase.Due && _differs;

    public TurnNeed TurnNeed => WantsRun ? (_isStale ? TurnNeed.Later : TurnNeed.Take)
        : _phase == Phase.Succeeded && !_isStale ? TurnNeed.Release
        : TurnNeed.Keep;

    public bool IsStalled => _phase == Phase.Stalled;

    /// <summary>The time from the last failure to the next run.</summary>
    public TimeSpan Pause { get; private set; }

    /// <summary>When <see cref="Advance"/> has work, or null.</summary>
    public TimeSpan? Due { get; private set; }

    public ServiceStanding Standing()
    {
        if (_latest is null) return new(ServiceState.Behind, Digests: null, ServiceStanding.Starting);
        if (WantsRun) return new(ServiceState.Trial, [_latest.Digest]);
        RecordDigest[] digests = [_differs ? _tried!.Digest : _latest.Digest];
        if (IsStalled)
        {
            var reason = $"a run of its command {Stall}";
            return new(ServiceState.Behind, digests, reason) { Marks = ServiceMarks.IsStalled };
        }

        var state = _phase switch
        {
            Phase.Succeeded => ServiceState.Current,
            Phase.Pausing when _failures.Count >= FailuresToReject => ServiceState.Rejected,
            _ => ServiceState.Trial,
        };
        var marks = _failures.Count > 0 ? ServiceMarks.HasFailed : ServiceMarks.None;
        return new(state, digests, _failures.Reason) { Marks = marks };
    }

    /// <param name="records">In the order of their keys.</param>
    public void OnRecords(IEnumerable<ScanRecord> records, bool isStale, TimeSpan now)
    {
        (_latest, _isStale) = (new Copy(records, RecordDigest.Of(records)), isStale);
        _differs = _tried is not null && !RecordWatcher.HaveEqualValues(_tried.Records, records);
        if (_phase == Phase.Running) Due = _differs ? Due ?? now + s_stallTime : null;
        else if (_phase == Phase.Pausing && _differs) (_phase, Due) = (Phase.Due, null);
    }

    public void Advance(TimeSpan now)
    {
        if (now >= Due) (_phase, Due) = (_phase == Phase.Running ? Phase.Stalled : Phase.Due, null);
    }

    /// <summary>A run with the latest records begins.</summary>
    public void Start()
    {
        if (_differs) _failures = (0, "");
        (_tried, _differs, _phase) = (_latest, false, Phase.Running);
    }

    public void OnExit(ChildExit exit, TimeSpan now)
    {
        _failures = exit.IsSuccess ? (0, "") : (_failures.Count + 1, exit.Brief);
        if (exit.IsSuccess) _backoff.Reset();
        Pause = exit.IsSuccess ? TimeSpan.Zero : _backoff.Next();
        _phase = exit.IsSuccess ? Phase.Succeeded : _differs ? Phase.Due : Phase.Pausing;
        Due = _phase == Phase.Pausing ? now + Pause : null;
    }

    private sealed record Copy(IEnumerable<ScanRecord> Records, RecordDigest Digest);
}
