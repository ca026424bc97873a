using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Protocol.Health;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Decides which values a command runs with and when, and which are saved as good. It has no I/O, and takes the time
/// as a parameter. <see cref="ValueState"/> has the transitions, and docs/reference/fallback-file.md the rules.
/// </summary>
/// <param name="trial">How long the command must run before its values are proven.</param>
/// <param name="jitter">All hosts restart together, and should not repeat that after a failure.</param>
internal sealed class ValueChoice(TimeSpan trial, Random jitter)
{
    private const int Attempts = 2;
    private const int MaxNamedKeys = 10;
    private const int ShortestPauseMs = 3_000;
    private const int LongestPauseMs = 10_000;

    private static readonly Backoff s_rewritePauses = new(TimeSpan.FromSeconds(5), TimeSpan.FromMinutes(10));

    private readonly EmptyPrefixes _empty = new();
    private ValueState _state;
    private Offer _offer = new(Values: null, IsStale: true);
    private Run? _run;

    /// <summary>The last failure with the latest variables, or null.</summary>
    private Failure? _failure;

    /// <summary>The last values with which this command line has passed a trial, or null.</summary>
    private ValueSet? _passed;

    /// <summary>Whether a health check must succeed, too, before a trial is passed.</summary>
    public bool HasCheck { get; init; }

    public ValueSet? Saved { get; private set; }

    /// <summary>What the command should run with. Null if it cannot start.</summary>
    public ValueSet? Wanted => _state.UsesCopy ? Saved : Latest ?? Saved;

    /// <summary>Why some or all wanted values are the saved ones, or null.</summary>
    public string? Reason => _state.UsesCopy
        ? $"with the new values, {_failure!.Sentence}; changed: {_failure.Changed}{Outlook}"
        : _offer.CopyReason;

    /// <inheritdoc cref="EmptyPrefixes.IsStarting"/>
    public bool IsStarting => _empty.IsStarting;

    /// <summary>
    /// Whether the command has ended with the saved values, too, and must wait for its second attempt.
    /// </summary>
    public bool IsPausing => _state is { Latest: ValueVerdict.Paused, IsStopping: true } && RunsWith(Saved);

    /// <summary>Whether the time of its trial is not over yet, so that a wait for a lock matters.</summary>
    public bool IsInTrial => _state.Run is RunPhase.Trial or RunPhase.AwaitingLock or RunPhase.Standby;

    /// <summary>When <see cref="Advance"/> has work, or null.</summary>
    public TimeSpan? Due => ((TimeSpan?[])[TrialEnd, NextAttempt, Checks?.Due]).Min();

    /// <summary>
    /// Whether the command must stop for its failed checks. That needs no turn, because it does not serve.
    /// </summary>
    public bool MustStop => _state.Run == RunPhase.Failing;

    /// <summary>Whether the command runs, and should have other variables.</summary>
    public bool WantsRestart => !_state.IsStopping && !MustStop && _run is not null && !RunsWith(Wanted);

    /// <summary>Whether the first run can have the saved values, and leave other ones to its turn.</summary>
    public bool MayDefer => _run is null && Saved?.HasVariablesOf(Wanted) == false;

    /// <summary>A standby releases the turn, too. It may never get the lock.</summary>
    public TurnNeed TurnNeed => WantsRestart ? (_offer.IsStale ? TurnNeed.Later : TurnNeed.Take)
        : _state.Run is RunPhase.Passed or RunPhase.Standby && RunsWith(Latest) && IsCurrent ? TurnNeed.Release
        : TurnNeed.Keep;

    /// <summary>Whether the saved values are wanted and have passed this trial, and the watch is current.</summary>
    public bool HasProvenSaved =>
        _state.HasPassed && !_offer.IsStale && RunsWith(Saved) && RunsWith(Wanted);

    private ValueSet? Latest => _offer.Values;

    private bool IsCurrent => !_offer.IsStale && Latest!.IsWatched;

    private bool HasOtherValues => Saved is not null && !RunsWith(Saved);

    private CheckSeries? Checks => _state.IsChecked ? _run!.Checks : null;

    private TimeSpan? TrialEnd => _state.Run is RunPhase.Trial or RunPhase.AwaitingLock ? _run!.TrialEnd : null;

    private string Outlook => _state.Latest == ValueVerdict.Paused ? "; a second attempt follows" : "";

    private TimeSpan? NextAttempt =>
        _state.Latest is ValueVerdict.Paused or ValueVerdict.Rewritten ? _failure!.NextAttempt : null;

    /// <summary>Returns what the service reports.</summary>
    public ServiceStanding Standing(TimeSpan now)
    {
        if (_offer.Refusal is { } refusal) return new(ServiceState.Rejected, refusal.Digests, refusal.Reason);
        if (Latest is null) return new(ServiceState.Behind, null, "it uses its fallback copy");
        var (state, reason) = StateOf(Latest, now);
        var marks = state != ServiceState.Current ? (_failure is null ? ServiceMarks.None : ServiceMarks.HasFailed)
            : _state.Run == RunPhase.Standby ? ServiceMarks.IsStandby : ServiceMarks.None;
        return new(state, Latest.Digests, reason) { Marks = marks };
    }

    /// <summary>
    /// Whether an end of the command is a failure. A clean exit in a trial is a failure if this command line has passed
    /// a trial with other values. Any other command may be a job, which must not be repeated.
    /// </summary>
    public bool IsFailure(ChildExit exit)
    {
        var isChanged = _failure is not null || (_passed is not null && !RunsWith(_passed));
        return exit.IsFailure || (isChanged && !_state.HasPassed && !exit.FollowsSignal);
    }

    /// <summary>Describes the failure that ends kvctl. It names a change only if that was still in its trial.</summary>
    public string Describe(ChildExit exit) => WithChange(exit.Brief);

    /// <param name="isProven">Whether this command line has passed a trial with them.</param>
    public void OnLoaded(ValueSet saved, bool isProven = false) => (Saved, _passed) = (saved, isProven ? saved : null);

    /// <summary>The cluster has answered. <see cref="OnValues"/> or <see cref="OnRefused"/> follows.</summary>
    /// <returns>Its records, with the old ones for each emptied prefix that keeps them.</returns>
    public ScanRecord[][] OnReading(Reading reading)
    {
        _offer = _offer with { IsStale = reading.IsStale };
        return _empty.Fill(reading, Wanted);
    }

    /// <summary>The cluster has valid values.</summary>
    /// <param name="reason">Why a part of them comes from the saved ones, if one does.</param>
    public void OnValues(ValueSet values, string? reason = null)
    {
        if (!values.HasVariablesOf(Latest))
        {
            _failure = null;
            Apply(ValueEvent.NewVariables);
        }
        else if (_state.UsesCopy && values.RewritesAny(Saved!.ChangesIn(_failure!.Values.Records)))
        {
            Apply(ValueEvent.Rewrite);
        }

        _offer = new Offer(values, _offer.IsStale, reason);
        if (RunsWith(values)) _run = _run! with { Values = values };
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
        var values = isTurnTaken && MayDefer ? Saved : Wanted;
        _run = new Run(values ?? throw new InvalidOperationException("the command has no values"), _run?.Values);
        Apply(ValueEvent.Start);
        return _run.Values;
    }

    /// <summary>The command's process exists, so its trial begins.</summary>
    public void OnRunning(TimeSpan now)
    {
        _run = _run! with { TrialEnd = now + trial };
        Apply(ValueEvent.Running);
    }

    /// <summary>Says which lock the command uses, if any. A wait for it is no part of the trial.</summary>
    public void OnLock(LockUse? use, TimeSpan now)
    {
        var (before, waits) = (_state, use is { IsWaiting: true });
        _run = _run! with { Lock = use };
        Apply(waits ? ValueEvent.LockWait : ValueEvent.LockWaitOver);
        if (_state == before) return;
        _run = waits
            ? _run! with { TrialLeft = _run.TrialEnd - now, TrialEnd = now + trial }
            : _run! with { TrialEnd = now + _run.TrialLeft };
    }

    /// <summary>The command has ended, or is told to. The time that this takes is no part of its trial.</summary>
    public void OnStopping() => Apply(ValueEvent.Stop);

    /// <summary>Ends the trial and the pause, if their time has come.</summary>
    public void Advance(TimeSpan now)
    {
        if (now >= TrialEnd) Apply(ValueEvent.TrialOver);
        if (now >= NextAttempt) Apply(ValueEvent.PauseOver);
        if (_state.Run == RunPhase.Checking && !HasCheck) Apply(ValueEvent.Healthy);
        if (_state.Run == RunPhase.Checking) _run = _run! with { Checks = _run.Checks ?? CheckSeries.OfTrial(now) };
        if (_state.Run != RunPhase.Passed) return;
        _passed = _run!.Values;
        if (RunsWith(Latest)) _failure = null;
    }

    /// <returns>The variables for a health check, if one must begin now.</returns>
    public ValueSet? TakeCheck(TimeSpan now) => Checks?.TryBegin(now) == true ? _run!.Values : null;

    /// <summary>A check has ended. One that an earlier run of the command has begun does not count.</summary>
    /// <param name="failure">Null after a success.</param>
    public void OnCheck(string? failure, TimeSpan now)
    {
        if (Checks is not { Due: null } checks) return;
        checks.OnResult(failure, now);
        if (checks.IsHealthy is not { } isHealthy) return;
        Apply(isHealthy ? ValueEvent.Healthy : HasOtherValues ? ValueEvent.UnhealthyWithCopy : ValueEvent.Unhealthy);
    }

    /// <summary>
    /// Returns the values to save now, even if newer ones wait for their turn. Other records with the running variables
    /// need no new trial.
    /// </summary>
    public ValueSet? TakeSave()
    {
        if (!_state.HasPassed || _offer.IsStale || Latest is null || _run!.Values is not { IsStale: false } good)
            return null;
        if (!RunsWith(Latest) && RunsWith(Saved)) return null;
        var isRewrite = _run.HasSaved && good.HasRecordsOf(Saved!);
        (Saved, _run) = (good, _run with { HasSaved = true });
        return isRewrite ? null : good;
    }

    /// <summary>The command has ended by itself, or after <see cref="MustStop"/>.</summary>
    /// <returns>Whether to start it again.</returns>
    public bool OnExit(ChildExit exit, TimeSpan now)
    {
        var check = _state.Run is RunPhase.Failing ? _run!.Checks!.Failure : null;
        Apply(ValueEvent.Exit);
        if (IsPausing && (exit.IsFailure || !exit.FollowsSignal)) return true;
        if (_state.HasPassed || (check is null && !IsFailure(exit))) return false;
        var hasOthers = HasOtherValues;
        if (!RunsWith(Latest)) return hasOthers || !RunsWith(Wanted);
        var count = (_failure?.Count ?? 0) + 1;
        var changed = hasOthers ? _run!.Values.NamesChangedSince(Saved!) : "";
        _failure = new Failure(
            count, check ?? exit.Brief, check ?? $"the program {exit}", Latest!, changed, now + PauseAfter(count));
        if (hasOthers) Apply(count < Attempts ? ValueEvent.Failure : ValueEvent.LastFailure);
        return hasOthers;
    }

    private (ServiceState State, string Reason) StateOf(ValueSet latest, TimeSpan now)
    {
        var failure = _failure is { Changed.Length: > 0 }
            ? $"{_failure.Brief}; changed: {_failure.Changed}{Outlook}"
            : _failure?.Brief;

        // The end of a restore may still drop a kept prefix, which gives the same records another attempt.
        if (_state.Latest == ValueVerdict.Rejected && (latest.KeptPrefix is null || !IsStarting))
            return (ServiceState.Rejected, failure!);
        if (latest.KeptPrefix is { } kept) return (ServiceState.Behind, kept);
        if (!RunsWith(latest)) return (ServiceState.Trial, failure ?? "");
        return _state.Run switch
        {
            RunPhase.Passed or RunPhase.Standby when !latest.IsWatched => (ServiceState.Behind, "it has no watch yet"),
            RunPhase.Passed or RunPhase.Standby => (ServiceState.Current, $"{_run!.Lock}"),
            RunPhase.Unhealthy => (ServiceState.Rejected, WithChange(_run!.Checks!.Failure!)),
            RunPhase.Checking or RunPhase.Failing =>
                (ServiceState.Trial, _run!.Checks?.Failure ?? "its check is running"),
            RunPhase.StoppingAfterTrial => (ServiceState.Trial, "it is stopping"),
            RunPhase.AwaitingLock => (ServiceState.Trial, failure ?? "it waits for a lock"),
            RunPhase.Trial => (ServiceState.Trial, failure ?? $"its trial ends within {Rounded(_run!.TrialEnd - now)}"),
            _ => (ServiceState.Trial, failure ?? ""),
        };
    }

    private string WithChange(string failure) => _state.HasPassed || _run!.Before is null || RunsWith(_run.Before)
        ? failure
        : $"{failure}; changed: {_run.Values.NamesChangedSince(_run.Before)}";

    /// <summary>Rounds up to the interval of reports, because each new text causes a report.</summary>
    private static string Rounded(TimeSpan time) => SpokenDuration.Of(TimeSpan.FromMilliseconds(
        Math.Max(1, Math.Ceiling(time.TotalMilliseconds / ServiceReport.IntervalMs)) * ServiceReport.IntervalMs));

    /// <summary>
    /// Each attempt with rejected values stops the command, and a job may rewrite a key every second.
    /// </summary>
    private TimeSpan PauseAfter(int failures) => failures < Attempts
        ? TimeSpan.FromMilliseconds(jitter.Next(ShortestPauseMs, LongestPauseMs))
        : s_rewritePauses.After(failures - Attempts);

    private bool RunsWith(ValueSet? values) => _run?.Values.HasVariablesOf(values) == true;

    private void Apply(ValueEvent input) => _state = _state.After(input);

    /// <summary>What the cluster has given.</summary>
    /// <param name="Values">Its last valid values.</param>
    /// <param name="IsStale">Whether its last reading was stale.</param>
    /// <param name="CopyReason">Why the saved values supply some or all variables.</param>
    /// <param name="Refusal">Set while its records are refused.</param>
    private sealed record Offer(
        ValueSet? Values, bool IsStale, string? CopyReason = null,
        (RecordDigest[]? Digests, string Reason)? Refusal = null);

    /// <param name="Before">The values of the previous run.</param>
    /// <param name="TrialLeft">What was left of the trial when the last wait for a lock began.</param>
    private sealed record Run(
        ValueSet Values, ValueSet? Before, TimeSpan TrialEnd = default, TimeSpan TrialLeft = default,
        CheckSeries? Checks = null, LockUse? Lock = null, bool HasSaved = false);

    /// <param name="Count">How often the command has failed with these variables.</param>
    /// <param name="Brief">How it has failed, for a report.</param>
    /// <param name="Sentence">The same for the log.</param>
    /// <param name="Changed">The names of those that differ from the saved ones.</param>
    /// <param name="NextAttempt">The earliest time of another attempt.</param>
    private sealed record Failure(
        int Count, string Brief, string Sentence, ValueSet Values, string Changed, TimeSpan NextAttempt);
}
