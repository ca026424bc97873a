using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>One version of a command's configuration.</summary>
/// <param name="Records">Those of each prefix, as they are stored.</param>
/// <param name="Variables">What they have become. They may hold the clear text of secrets.</param>
/// <param name="IsStale">Whether the cluster may have had other records.</param>
internal sealed record ValueSet(
    ScanRecord[][] Records, IReadOnlyList<(string Name, string Value)> Variables, bool IsStale = false)
{
    public bool HasVariablesOf(ValueSet? other) => other is not null && Variables.SequenceEqual(other.Variables);

    public string NamesChangedSince(ValueSet before)
    {
        var changed = Variables.Except(before.Variables).Concat(before.Variables.Except(Variables));
        return EscapedText.Shortened(string.Join(", ", changed.Select(variable => variable.Name).Distinct()));
    }
}

/// <summary>Decides which values a command runs with, and which are saved as good. It has no clock and no I/O.</summary>
/// <param name="saved">The values of the fallback file, if there are any.</param>
internal sealed class ValueChoice(ValueSet? saved)
{
    /// <summary>The last valid values from the cluster, unless the command has failed with them.</summary>
    private ValueSet? _latest;

    private ValueSet? _running;
    private ValueSet? _failed;

    public ValueSet? Saved { get; private set; } = saved;

    /// <summary>What the command should run with. Null if it cannot start.</summary>
    public ValueSet? Wanted => _latest ?? Saved;

    /// <summary>Why some or all wanted values are the saved ones, or null.</summary>
    public string? Reason { get; private set; }

    public bool HasPassedTrial { get; private set; }

    /// <summary>The cluster has valid values.</summary>
    /// <param name="reason">Why a part of them comes from the saved ones, if one does.</param>
    public void OnValues(ValueSet values, string? reason = null)
    {
        if (values.HasVariablesOf(_failed)) return;
        (_latest, _failed, Reason) = (values, null, reason);
    }

    /// <summary>The cluster is unavailable, or its records are refused.</summary>
    public void OnNoValues(string reason)
    {
        if (_latest is null && _failed is null && Saved is not null) Reason = reason;
    }

    /// <summary>Begins a trial, and returns its values.</summary>
    public ValueSet Start()
    {
        HasPassedTrial = false;
        return _running = Wanted ?? throw new InvalidOperationException("the command has no values");
    }

    public void OnTrialPassed() => HasPassedTrial = true;

    /// <summary>Returns the values to save now. Other records with the running variables need no new trial.</summary>
    public ValueSet? TakeSave()
    {
        var isGood = HasPassedTrial && _latest is { IsStale: false } && _latest.HasVariablesOf(_running);
        return isGood && !ReferenceEquals(_latest, Saved) ? Saved = _latest : null;
    }

    /// <summary>The command has ended by itself.</summary>
    /// <returns>Whether to start it again.</returns>
    public bool OnExit(ChildExit exit)
    {
        // A signal that asks for a stop says nothing about the values.
        var hasFailed = !exit.IsSuccess && exit.OwnCode == exit.Code;
        if (!hasFailed || HasPassedTrial || Saved is null || Saved.HasVariablesOf(_running)) return false;
        if (!_running!.HasVariablesOf(_latest)) return true;
        (_latest, _failed) = (null, _running);
        Reason = $"with the new values, the program {exit}; changed: {_running.NamesChangedSince(Saved)}";
        return true;
    }
}
