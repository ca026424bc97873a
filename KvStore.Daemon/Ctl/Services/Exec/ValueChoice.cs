using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Decides which values a command runs with and when, and which are saved as good. It has no I/O, and gets the time
/// handed in. docs/reference/command-line.md has the rules.
/// </summary>
/// <param name="trial">How long the command must run before its values are proven.</param>
/// <param name="jitter">All hosts restart together, and should not repeat that after a failure.</param>
internal sealed class ValueChoice(TimeSpan trial, Random jitter)
{
    private const int Attempts = 3;
    private const int MaxNamedKeys = 10;
    private const int ShortestPauseMs = 1_000;
    private const int LongestPauseMs = 3_000;
    private const int FirstRewritePauseSeconds = 5;
    private const int LongestRewritePauseSeconds = 600;

    /// <summary>The places of the prefixes that the start has accepted as empty, and that have stayed so.</summary>
    private readonly HashSet<int> _acceptedEmpty = [];

    /// <summary>The last valid values from the cluster.</summary>
    private ValueSet? _latest;

    /// <summary>What <see cref="_latest"/> was at its rejection. Null unless it is rejected.</summary>
    private ValueSet? _rejected;

    private ValueSet? _running;
    private ValueSet? _ranBefore;

    /// <summary>Set while the cluster's records are refused.</summary>
    private (RecordDigest[]? Digests, string Reason)? _refusal;

    private string? _reason;
    private bool _isStopping;
    private bool _isStale = true;
    private bool _hasSaved;
    private bool _hasPassedTrial;
    private TimeSpan? _trialEnd;
    private TimeSpan? _nextAttempt;

    /// <summary>How often the command has failed with the variables of <see cref="_latest"/>, and how last.</summary>
    private (int Count, TimeSpan At, ChildExit Exit, string? Changed) _failures;

    public ValueSet? Saved { get; private set; }

    /// <summary>What the command should run with. Null if it cannot start.</summary>
    public ValueSet? Wanted => _rejected is null ? _latest ?? Saved : Saved;

    /// <summary>Why some or all wanted values are the saved ones, or null.</summary>
    public string? Reason => _rejected is null
        ? _reason
        : $"with the new values, the program {_failures.Exit}; changed: {_failures.Changed}";

    /// <summary>Whether the first current read outside a restore is still to come.</summary>
    public bool IsStarting { get; private set; } = true;

    /// <summary>Whether the command must wait for its next attempt.</summary>
    public bool IsPausing => _rejected is null && _nextAttempt is not null;

    /// <summary>When <see cref="Advance"/> has work, or null.</summary>
    public TimeSpan? Due => _trialEnd is null || _nextAttempt < _trialEnd ? _nextAttempt : _trialEnd;

    /// <summary>Whether the saved values are wanted and have passed this trial, and the watch is current.</summary>
    public bool HasProvenSaved =>
        _hasPassedTrial && !_isStale && _running!.HasVariablesOf(Saved) && _running.HasVariablesOf(Wanted);

    /// <summary>Returns what the service reports, and the digests of the records that it is about, if known.</summary>
    public (ServiceState State, RecordDigest[]? Digests, string Reason) Standing()
    {
        if (_refusal is { } refusal) return (ServiceState.Rejected, refusal.Digests, refusal.Reason);
        if (_latest is null) return (ServiceState.Behind, null, "it uses its fallback copy");
        var (digests, kept) = (_latest.Digests, _latest.KeptPrefix);
        var failure = _failures.Count == 0 ? "" : $"{_failures.Exit.Brief}; changed: {_failures.Changed}";

        // The end of a restore may still drop a kept prefix, which gives the same records another attempt.
        if (_rejected is not null && _nextAttempt is null && (kept is null || !IsStarting))
            return (ServiceState.Rejected, digests, failure);
        if (kept is not null) return (ServiceState.Behind, digests, $"no key is left under '{kept}'");
        if (!_hasPassedTrial || !_latest.HasVariablesOf(_running)) return (ServiceState.Trial, digests, failure);
        if (_isStopping) return (ServiceState.Trial, digests, "it is stopping");
        if (digests is null) return (ServiceState.Behind, null, "it has no watch yet");
        return (ServiceState.Current, digests, "");
    }

    /// <summary>Describes the failure that ends kvctl. It names a change only if that was still in its trial.</summary>
    public string Describe(ChildExit exit) =>
        _hasPassedTrial || _ranBefore is null || _ranBefore.HasVariablesOf(_running)
            ? exit.Brief
            : $"{exit.Brief}; changed: {_running!.NamesChangedSince(_ranBefore)}";

    public void OnLoaded(ValueSet saved) => Saved = saved;

    /// <summary>The cluster has answered. <see cref="OnValues"/> or <see cref="OnRefused"/> follows.</summary>
    /// <returns>Its records, with the old ones for each emptied prefix that keeps them.</returns>
    public ScanRecord[][] OnReading(Reading reading)
    {
        var records = reading.Records;
        _isStale = reading.IsStale;
        if (IsStarting && reading is { IsStale: false, MayBeRestoring: false })
        {
            IsStarting = false;
            _acceptedEmpty.UnionWith(Enumerable.Range(0, records.Length).SkipWhile(place => records[place] is []));
        }

        _acceptedEmpty.RemoveWhere(place => records[place] is not []);

        // To replace a configuration, users delete it and then import the new one.
        return [.. records.Select((part, place) =>
            part is [] && !_acceptedEmpty.Contains(place) ? Wanted?.Records[place] ?? [] : part)];
    }

    /// <summary>The cluster has valid values.</summary>
    /// <param name="reason">Why a part of them comes from the saved ones, if one does.</param>
    public void OnValues(ValueSet values, string? reason = null)
    {
        if (!values.HasVariablesOf(_latest))
        {
            (_failures, _rejected, _nextAttempt) = (default, null, null);
        }
        else if (_rejected is not null && values.RewritesAny(Saved!.ChangesIn(_rejected.Records)))
        {
            // Each attempt stops the command, and a job may rewrite the key every second.
            var seconds = FirstRewritePauseSeconds * Math.Pow(2, _failures.Count - Attempts);
            _nextAttempt = _failures.At + TimeSpan.FromSeconds(Math.Min(seconds, LongestRewritePauseSeconds));
        }

        (_latest, _reason, _refusal) = (values, reason, null);
    }

    /// <summary>The cluster's records give no values.</summary>
    public void OnRefused(ScanRecord[][] records, RecordDigest[]? digests)
    {
        const string Refused = "a key is refused";
        var changes = (_latest ?? Saved)?.ChangesIn(records) ?? [];
        var keys = string.Join(", ", changes.Take(MaxNamedKeys).Select(record => ServiceStatus.Text(record.Key)));
        _refusal = (digests, keys is "" ? Refused : $"{Refused}; changed: {keys}");
        OnNoValues(Refused);
    }

    /// <summary>The cluster is unavailable, or its records are refused.</summary>
    public void OnNoValues(string reason)
    {
        if (_latest is null && Saved is not null) _reason = reason;
    }

    /// <summary>Returns the values for the next run of the command.</summary>
    public ValueSet Start()
    {
        (_hasPassedTrial, _hasSaved, _isStopping, _ranBefore) = (false, false, false, _running);
        return _running = Wanted ?? throw new InvalidOperationException("the command has no values");
    }

    /// <summary>The command's process exists, so its trial begins.</summary>
    public void OnRunning(TimeSpan now) => _trialEnd = now + trial;

    /// <summary>The command has ended, or is told to. The time that this takes is no part of its trial.</summary>
    public void OnStopping() => (_trialEnd, _isStopping) = (null, true);

    /// <summary>Ends the trial and the pause, if their time has come.</summary>
    public void Advance(TimeSpan now)
    {
        if (now >= _trialEnd) (_hasPassedTrial, _trialEnd) = (true, null);
        if (now >= _nextAttempt) (_rejected, _nextAttempt) = (null, null);
    }

    /// <summary>Returns the values to save now. Other records with the running variables need no new trial.</summary>
    public ValueSet? TakeSave()
    {
        if (!_hasPassedTrial || _isStale || _latest is not { IsStale: false } good) return null;
        if (!good.HasVariablesOf(_running)) return null;
        var isRewrite = _hasSaved && good.HasRecordsOf(Saved!);
        (Saved, _hasSaved) = (good, true);
        return isRewrite ? null : good;
    }

    /// <summary>The command has ended by itself.</summary>
    /// <returns>Whether to start it again.</returns>
    public bool OnExit(ChildExit exit, TimeSpan now)
    {
        if (!exit.IsFailure || _hasPassedTrial || Saved is null || Saved.HasVariablesOf(_running)) return false;
        if (!_running!.HasVariablesOf(_latest)) return true;
        _failures = (_failures.Count + 1, now, exit, _running.NamesChangedSince(Saved));
        if (_failures.Count >= Attempts) _rejected = _latest;
        else _nextAttempt = now + TimeSpan.FromMilliseconds(jitter.Next(ShortestPauseMs, LongestPauseMs));
        return true;
    }
}
