using KvStore.Core.Health;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>How kvctl ends after its command.</summary>
/// <param name="State">What it reports, unless that is null.</param>
internal sealed record Ending(ServiceState? State, string Reason)
{
    /// <summary>Whether the command has worked with the latest values, and ends too soon for a long trial.</summary>
    public bool EndsTurn { get; init; }
}

/// <summary>
/// Decides which values a command runs with and when, and which count as good. It has no I/O, and takes the time as a
/// parameter. docs/reference/services.md has the rules.
/// </summary>
/// <param name="trial">How long the command must serve before its values are proven.</param>
internal sealed class ValueChoice(TimeSpan trial, Random jitter)
{
    private const int MaxNamedKeys = 10;

    /// <summary>The first trial of a change, and the limit of a start, are so many times as long as usual.</summary>
    private const int Margin = 3;

    /// <summary>Without an earlier start to go by, a start may take so many trials.</summary>
    private const int UnknownStartTrials = 30;

    private const int InterruptionsToYield = 2;

    /// <summary>For this long after the beginning of its trial, a change is blamed for a crash.</summary>
    private static readonly TimeSpan s_probation = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan s_standbyPause = TimeSpan.FromSeconds(2);

    /// <summary>How long a holder that <see cref="Yields"/> leaves the free turn to the others.</summary>
    private static readonly TimeSpan s_headStart = TimeSpan.FromSeconds(3);

    /// <summary>A start gets this much longer than a trial, for its last two checks.</summary>
    private static readonly TimeSpan s_startGrace = TimeSpan.FromSeconds(2);

    private Offer _offer = new(Values: null, IsStale: true);
    private Attempts _attempts = new(jitter);
    private Run? _run;

    /// <summary>The good values before <see cref="Saved"/>, while those are on probation.</summary>
    private (ValueSet Values, TimeSpan Until)? _previous;

    /// <summary>The last values with which this command line has passed a trial, or null.</summary>
    private ValueSet? _passed;

    /// <summary>The longest time for which the command has served in this process.</summary>
    private TimeSpan _longestRun;

    /// <summary>How many trials in a row a further change has cut short.</summary>
    private int _interruptions;

    private bool _hasReturned;
    private TimeSpan _now;

    /// <summary>Whether a health check must succeed, too, before a trial is passed.</summary>
    public bool HasCheck { get; init; }

    /// <summary>Whether other instances may have tried a change first.</summary>
    public bool TakesTurns { get; init; }

    /// <summary>The last good values.</summary>
    public ValueSet? Saved { get; private set; }

    /// <summary>How long the last start took until its check succeeded, or null.</summary>
    public TimeSpan? StartTime { get; private set; }

    /// <summary>What the command should run with. Null if it cannot start.</summary>
    public ValueSet? Wanted => _attempts.IsSetAside ? Saved : Latest ?? Saved;

    /// <summary>Why some or all wanted values are the saved ones, or null.</summary>
    public string? Reason => _attempts is { IsSetAside: true, Last: { } failure }
        ? $"with the new values, {failure.Sentence}; changed: {failure.Changed}{Outlook}"
        : _offer.CopyReason;

    /// <summary>
    /// Whether the command has ended with the saved values, too, and must wait for its second attempt.
    /// </summary>
    public bool IsPausing => _attempts.AwaitsSecond && _run is { Trial.IsOver: true } && RunsWith(Saved);

    /// <summary>Whether time or a lock can still change the verdict on this run.</summary>
    public bool IsInTrial => _run is { Trial.IsOver: false } && (!HasLasted || IsOnProbation || Yields);

    /// <summary>When <see cref="Advance"/> or <see cref="TakeCheck"/> has work, or null.</summary>
    public TimeSpan? Due => ((TimeSpan?[])[_run?.Trial.Due, _attempts.Due]).Min();

    /// <summary>Whether the command runs, and should have other variables.</summary>
    public bool WantsRestart => _run is { Trial.IsOver: false } && !MustStop && !RunsWith(Wanted) && !Yields;

    /// <summary>Whether the next run can have the saved values, and leave other ones to its turn.</summary>
    public bool MayDefer => Saved?.HasVariablesOf(Wanted) == false && !RunsWith(Saved);

    public TurnNeed TurnNeed => WantsRestart ? (_offer.IsStale ? TurnNeed.Later : TurnNeed.Take)
        : IsUnhealthy && RunsWith(Latest) && IsCurrent ? TurnNeed.Block
        : IsDone && (RunsWith(Latest) || Yields) && IsCurrent ? TurnNeed.Release
        : TurnNeed.Keep;

    public bool HasPassed => _run?.Trial.Phase == RunPhase.Passed;

    /// <summary>Whether the saved values are wanted and have passed this trial, and the watch is current.</summary>
    public bool HasProvenSaved => HasPassed && !_offer.IsStale && RunsWith(Saved) && RunsWith(Wanted);

    private ValueSet? Latest => _offer.Values;

    private bool IsCurrent => !_offer.IsStale && Latest!.IsWatched;

    private bool HasOtherValues => Saved is not null && !RunsWith(Saved);

    private RunPhase? LivePhase => _run is { Trial: { IsOver: false } live } ? live.Phase : null;

    /// <summary>
    /// Whether the next instance may follow. A standby may never get its lock. A start has the short trial,
    /// but may have inherited the turn of a change.
    /// </summary>
    private bool IsDone => LivePhase == RunPhase.Standby
        || (LivePhase == RunPhase.Passed && (!_run!.MayInherit || _run.IsProvenElsewhere || HasLasted));

    /// <summary>On probation one failed check counts, because the next instance is about to stop.</summary>
    private bool IsUnhealthy => LivePhase == RunPhase.Passed
        && (_run!.Trial.FailsRepeatedly || (_run.Trial.Symptom is not null && IsOnProbation));

    private bool HasLasted => HasPassed && _run!.Trial.Served >= Margin * trial;

    private bool IsOnProbation =>
        !HasPassed || (_run!.Trial.Served < s_probation && (HasOtherValues || _previous is not null));

    private bool MayHaveFinished => _run!.Trial.Served is var served && served >= trial && served > TimeSpan.Zero
        && 2 * served > _run.LongestBefore;

    /// <summary>
    /// Whether it ignores newer values, ends its trial, and lets another instance take the turn. Frequent changes would
    /// otherwise reach only this one.
    /// </summary>
    private bool Yields => _run is { HasWaiters: true } && !(_now > _run.PassedAt + s_headStart)
        && LivePhase is RunPhase.Starting or RunPhase.Trial or RunPhase.Passed;

    /// <summary>A command that fails its checks does not serve, so its stop needs no turn.</summary>
    private bool MustStop => _run?.Trial.Phase == RunPhase.Failed && HasOtherValues;

    private string Outlook => _attempts.AwaitsSecond ? "; a second attempt follows" : "";

    /// <summary>Returns what the service reports.</summary>
    public ServiceStanding Standing()
    {
        var standing = _offer.Refusal is { } refusal ? new(ServiceState.Rejected, refusal.Digests, refusal.Reason)
            : Latest is null ? new(ServiceState.Behind, null, "it uses its fallback copy")
            : StandingWith(Latest);
        return HasCheck ? standing : standing.With(ServiceMarks.LacksCheck);
    }

    /// <summary>
    /// Whether an end of the command is a failure. A clean exit on probation is one only if other values kept the
    /// command running. It may be a job, which must not be repeated, or a worker that ends after some time.
    /// </summary>
    public bool IsFailure(ChildExit exit) => exit.IsFailure
        || (_run is { IsService: true, IsStopped: false } && IsOnProbation && !exit.FollowsSignal && !MayHaveFinished);

    /// <param name="isProven">Whether this command line has passed a trial with them.</param>
    public void OnLoaded(ValueSet saved, bool isProven = false, TimeSpan? startTime = null) =>
        (Saved, _passed, StartTime) = (saved, isProven ? saved : null, startTime);

    /// <summary>The cluster has answered. <see cref="OnValues"/> or <see cref="OnRefused"/> follows.</summary>
    /// <returns>
    /// Its records. The prefixes before the first one with keys keep their old records, because users replace a
    /// configuration by deleting it and importing the new one.
    /// </returns>
    public ScanRecord[][] OnReading(Reading reading)
    {
        _offer = _offer with { IsStale = reading.IsStale };
        var empty = reading.Records.TakeWhile(part => part is []).Count();
        return Wanted is { } old ? [.. old.Records[..empty], .. reading.Records[empty..]] : reading.Records;
    }

    /// <summary>The cluster has valid values.</summary>
    /// <param name="reason">Why a part of them comes from the saved ones, if one does.</param>
    public void OnValues(ValueSet values, string? reason = null)
    {
        if (!values.HasVariablesOf(Latest)) _attempts = new Attempts(jitter);
        else if (_attempts.IsRejected && values.RewritesAny(Saved!.ChangesIn(_attempts.Last!.Values.Records)))
            _attempts.OnRewrite();
        _offer = new Offer(values, _offer.IsStale, reason);
        if (RunsWith(values)) _run!.Values = values;
    }

    /// <summary>The cluster's records give no values.</summary>
    public void OnRefused(ScanRecord[][] records, RecordDigest[]? digests)
    {
        const string Refused = "a key is refused";
        var changes = (Latest ?? Saved)?.ChangesIn(records) ?? [];
        var keys = string.Join(", ", changes.Take(MaxNamedKeys).Select(record => ServiceStatus.Text(record.Key)));
        _offer = _offer with { Refusal = (digests, keys is "" ? Refused : $"{Refused}; changed: {keys}") };
        OnNoValues(Refused);
    }

    /// <summary>The cluster is unavailable, or its records are refused.</summary>
    public void OnNoValues(string reason)
    {
        if (Latest is null && Saved is not null) _offer = _offer with { CopyReason = reason };
    }

    /// <summary>Returns the values for the next run of the command.</summary>
    /// <param name="isTurnTaken">Whether another instance has the turn. The wanted values may fail there.</param>
    public ValueSet Start(bool isTurnTaken = false)
    {
        var values = (isTurnTaken && MayDefer ? Saved : Wanted)
            ?? throw new InvalidOperationException("the command has no values");
        var isChange = (Saved ?? _run?.Values)?.HasVariablesOf(values) == false
            && !values.HasVariablesOf(_previous?.Values);
        var startLimit = Longer(trial + s_startGrace, (Margin * StartTime) ?? (UnknownStartTrials * trial));

        // A second attempt must outlast the first.
        var least = trial + (values.HasVariablesOf(Latest) ? _attempts.Last?.Served ?? default : default);
        var length = Longer(least, isChange ? Margin * trial : trial);
        _run = new Run(new Trial(trial, HasCheck ? startLimit : null) { Length = length }, _run?.Values, least)
        {
            Values = values,
            MayInherit = Saved is null || (_run is null && !isChange),
            LongestBefore = _longestRun = Longer(_longestRun, _run?.Trial.Served ?? default),
            IsService = _attempts.Last is not null || _passed?.HasVariablesOf(values) == false,
        };
        return values;
    }

    /// <summary>The command's process exists.</summary>
    public void OnRunning(TimeSpan now) => _run!.Trial.Begin(now);

    /// <inheritdoc cref="Trial.OnLock"/>
    public void OnLock(LockUse? use, TimeSpan now) => _run?.Trial.OnLock(use, now);

    public void Advance(TimeSpan now)
    {
        _now = now;
        _run?.Trial.Advance(now);
        _attempts.Advance(now);
        if (now >= _previous?.Until && _run is { Trial.IsOver: false }) _previous = null;
        if (LivePhase != RunPhase.Passed) return;
        (_passed, _interruptions) = (_run!.Values, 0);
        _run.PassedAt ??= now;
        if (RunsWith(Latest)) _attempts.OnPassed();
        else if (RunsWith(Saved)) _attempts.HasCopyFailed = false;
    }

    /// <returns>The variables for a health check, if one must begin now.</returns>
    public ValueSet? TakeCheck(TimeSpan now) => _run?.Trial.TakeCheck(now) == true ? _run.Values : null;

    /// <inheritdoc cref="Trial.OnCheck"/>
    public void OnCheck(string? failure, TimeSpan now)
    {
        _run!.Trial.OnCheck(failure, now);
        StartTime = _run.Trial.StartTime ?? StartTime;
    }

    /// <returns>Whether to ask now what the other instances report. <see cref="OnOthers"/> takes the answer.</returns>
    public bool TakeQuestion()
    {
        if (_run is not { IsProvenElsewhere: false } run || _offer.IsStale || _now < run.AsksAt) return false;
        var isLong = LivePhase == RunPhase.Trial && run.Trial.Length > run.LeastLength && 2 * run.Trial.Served >= trial;
        var mayYield = LivePhase >= RunPhase.Starting && _interruptions >= InterruptionsToYield;
        if (LivePhase != RunPhase.Standby && !(TakesTurns && (isLong || mayYield))) return false;
        run.AsksAt = TimeSpan.MaxValue;
        return true;
    }

    /// <param name="others">Null if the nodes have not answered.</param>
    public void OnOthers(OtherInstances? others)
    {
        var (run, isStandby) = (_run!, LivePhase == RunPhase.Standby);
        if (isStandby) run.AsksAt = _now + s_standbyPause;
        run.HasWaiters = _interruptions >= InterruptionsToYield && others?.AwaitTurn == true;
        if (others is null || !RunsWith(Latest) || Latest!.Digests is not { } digests) return;
        run.IsProvenElsewhere = isStandby ? others.HasHolderProven(digests) : others.HaveLastedWith(digests);
        if (run.IsProvenElsewhere) run.Trial.Length = run.LeastLength;
    }

    /// <summary>
    /// Returns the values to save now, even if newer ones wait for their turn. Other records with the running variables
    /// need no new trial.
    /// </summary>
    public ValueSet? TakeSave()
    {
        if (Interlocked.Exchange(ref _hasReturned, false)) return Saved;
        var isProven = LivePhase == RunPhase.Passed || (LivePhase == RunPhase.Standby && _run!.IsProvenElsewhere);
        if (!isProven || _offer.IsStale || Latest is null || _run!.Values is not { IsStale: false } good) return null;
        if (!RunsWith(Latest) && RunsWith(Saved)) return null;
        if (HasOtherValues)
        {
            var isUndo = good.HasVariablesOf(_previous?.Values);
            _previous = isUndo ? null : (Saved!, _now + s_probation - _run.Trial.Served);
        }

        var isRewrite = _run.HasSaved && good.HasRecordsOf(Saved!);
        (Saved, _run.HasSaved) = (good, true);
        return isRewrite ? null : good;
    }

    /// <param name="mayRestart">Whether the command may stop for a change now.</param>
    /// <returns>Why the command must be stopped now, for the log. Otherwise null.</returns>
    public string? DecideStop(bool mayRestart, string name)
    {
        if (LivePhase is null || !(MustStop || (mayRestart && WantsRestart))) return null;
        _run!.IsStopped = true;
        if (!HasPassed) _interruptions++;
        OnStopping();
        return MustStop
            ? $"stopping {name}, because {_run.Trial.Failure}"
            : $"restarting {name}; changed: {Wanted!.NamesChangedSince(_run.Values)}";
    }

    /// <summary>The command has ended, or is told to. The time that this takes is no part of its trial.</summary>
    public void OnStopping() => _run?.Trial.End();

    /// <returns>Null if the command starts again.</returns>
    public Ending? OnExit(ChildExit exit, TimeSpan now)
    {
        OnStopping();
        var (run, isCrash) = (_run!, !_run!.IsStopped);
        if (!isCrash && !MustStop) return null;
        _interruptions = 0;
        if (IsPausing && (exit.IsFailure || !exit.FollowsSignal))
        {
            _attempts.HasCopyFailed = true;
            return null;
        }

        if (isCrash && !IsFailure(exit))
        {
            return exit.FollowsSignal
                ? new(State: null, exit.Brief)
                : new(ServiceState.Stopped, exit.Brief) { EndsTurn = MayHaveFinished && RunsWith(Latest) && IsCurrent };
        }

        if (!IsOnProbation) return new(ServiceState.Exited, exit.Brief);
        if (RunsWith(Saved) && _previous is var (good, _))
            (Saved, _passed, _previous, _hasReturned) = (good, good, null, true);
        if (RunsWith(Latest))
        {
            var failure = new Failure(
                isCrash ? exit.Brief : run.Trial.Failure, isCrash ? $"the program {exit}" : run.Trial.Failure, Latest!,
                HasOtherValues ? run.Values.NamesChangedSince(Saved!) : "", run.Trial.Served);
            _attempts.OnFailure(failure, isCrash, HasOtherValues, now);
        }

        return HasOtherValues || !RunsWith(Wanted) ? null : new(ServiceState.Exited, WithChange(exit.Brief));
    }

    private static TimeSpan Longer(TimeSpan a, TimeSpan b) => a > b ? a : b;

    /// <summary>Rounds up to the interval of reports, because each new text causes a report.</summary>
    private static string Rounded(TimeSpan time) => SpokenDuration.Of(TimeSpan.FromMilliseconds(
        Math.Max(1, Math.Ceiling(time.TotalMilliseconds / ServiceReport.IntervalMs)) * ServiceReport.IntervalMs));

    private ServiceStanding StandingWith(ValueSet latest)
    {
        var failure = _attempts.Last switch
        {
            null => null,
            { Changed: "" } last => last.Brief,
            var last when _attempts.HasCopyFailed => $"{last.Brief}, also with the previous values{Outlook}",
            var last => $"{last.Brief}; changed: {last.Changed}{Outlook}",
        };
        var (state, reason, marks) = _attempts.IsRejected ? (ServiceState.Rejected, failure!, default)
            : latest.KeptPrefix is { } kept ? (ServiceState.Behind, kept, default)
            : RunsWith(latest) ? StateOf(_run!, failure)
            : (ServiceState.Trial, failure ?? "", IsUnhealthy ? ServiceMarks.IsUnhealthy : default);
        if (failure is not null && state != ServiceState.Current) marks |= ServiceMarks.HasFailed;
        if (_attempts.HasCopyFailed) marks |= ServiceMarks.HasCopyFailed;
        return new(state, latest.Digests, reason) { Marks = marks };
    }

    private (ServiceState, string, ServiceMarks) StateOf(Run run, string? failure) => run.Trial switch
    {
        { IsOver: true } => (ServiceState.Trial, failure ?? "it is stopping", default),
        { Phase: RunPhase.Passed or RunPhase.Standby } when !run.Values.IsWatched =>
            (ServiceState.Behind, "it has no watch yet", default),
        { Phase: RunPhase.Passed, Symptom: { } symptom, FailsRepeatedly: var isDown } => (
            isDown ? ServiceState.Rejected : ServiceState.Trial, $"{symptom} after its trial",
            ServiceMarks.IsUnhealthy),
        { Phase: RunPhase.Passed, Lock: var held } =>
            (ServiceState.Current, $"{held}", HasLasted ? ServiceMarks.HasLasted : default),
        { Phase: RunPhase.Standby, Lock: var awaited } => run.IsProvenElsewhere
            ? (ServiceState.Current, $"{awaited}", ServiceMarks.IsStandby)
            : (ServiceState.Trial, "standby: no holder of its lock has proven these values", ServiceMarks.IsStandby),
        { Phase: RunPhase.Failed } when !MustStop => (ServiceState.Rejected, WithChange(run.Trial.Failure), default),
        { Phase: RunPhase.Starting, Symptom: { } symptom } when StartTime is null && IsLate(run) =>
            (ServiceState.Trial, $"it may still be starting; {symptom}", ServiceMarks.IsUnhealthy),
        var other => (ServiceState.Trial, failure ?? other.Phase switch
        {
            RunPhase.AwaitingLock => "it waits for a lock",
            RunPhase.Starting => other.Symptom is { } symptom ? $"it is starting; {symptom}" : "it is starting",
            RunPhase.Trial => other.Symptom ?? $"its trial ends within {Rounded(other.Length - other.Served)}",
            _ => "",
        }, default),
    };

    /// <summary>A deploy does not wait longer for an unknown start, because it may be the repair.</summary>
    private bool IsLate(Run run) => _now - run.Trial.Since >= Margin * trial;

    /// <summary>Names a change only if that was still in its trial.</summary>
    private string WithChange(string failure) => HasPassed || _run!.Before is null || RunsWith(_run.Before)
        ? failure
        : $"{failure}; changed: {_run.Values.NamesChangedSince(_run.Before)}";

    private bool RunsWith(ValueSet? values) => _run?.Values.HasVariablesOf(values) == true;

    /// <summary>What the cluster has given.</summary>
    /// <param name="Values">Its last valid values.</param>
    /// <param name="IsStale">Whether its last reading was stale.</param>
    /// <param name="CopyReason">Why the saved values supply some or all variables.</param>
    /// <param name="Refusal">Set while its records are refused.</param>
    private sealed record Offer(
        ValueSet? Values, bool IsStale, string? CopyReason = null,
        (RecordDigest[]? Digests, string Reason)? Refusal = null);

    /// <param name="Before">The values of the previous run.</param>
    /// <param name="LeastLength">That of its trial if another instance has proven the values.</param>
    private sealed record Run(Trial Trial, ValueSet? Before, TimeSpan LeastLength)
    {
        public required ValueSet Values { get; set; }

        /// <summary>Whether its values may be a change that an earlier process had begun to try.</summary>
        public required bool MayInherit { get; init; }

        /// <summary>Whether the command is known to keep running with other values.</summary>
        public required bool IsService { get; init; }

        /// <summary>The longest time for which an earlier run has served.</summary>
        public required TimeSpan LongestBefore { get; init; }

        public TimeSpan? PassedAt { get; set; }

        /// <summary>Whether other instances wait for the turn, while changes keep interrupting this one.</summary>
        public bool HasWaiters { get; set; }

        /// <summary>Whether kvctl has stopped it.</summary>
        public bool IsStopped { get; set; }

        public bool HasSaved { get; set; }

        public bool IsProvenElsewhere { get; set; }

        /// <summary>The earliest time of the next question to the nodes.</summary>
        public TimeSpan AsksAt { get; set; }
    }
}
