using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>How far one run of the command has come.</summary>
internal enum RunPhase
{
    /// <summary>It has its values, and no process yet.</summary>
    Launching,

    AwaitingLock,

    /// <summary>It has waited for a lock for as long as a trial lasts.</summary>
    Standby,

    /// <summary>No check has succeeded yet.</summary>
    Starting,

    Trial,

    /// <summary>No check has succeeded in time. If it runs on, a success begins a new trial.</summary>
    Failed,

    Passed,
}

/// <summary>Decides whether one run of the command works. It has no I/O, and takes the time as a parameter.</summary>
/// <param name="usual">The value of --trial.</param>
/// <param name="startLimit">The time until the first success of a check. Null without a check.</param>
internal sealed class Trial(TimeSpan usual, TimeSpan? startLimit)
{
    private static readonly TimeSpan s_trialPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_laterPause = TimeSpan.FromSeconds(5);

    private CheckSeries? _checks;

    private TimeSpan _healthyAt;

    /// <summary>When the last check began. One that times out may have begun before the command was ready.</summary>
    private TimeSpan _checkedAt;

    public RunPhase Phase { get; private set; }

    /// <summary>When the wait for the lock, the start or the trial began.</summary>
    public TimeSpan Since { get; private set; }

    /// <summary>How long the command must serve to pass.</summary>
    public required TimeSpan Length { get; set; }

    /// <summary>The time since the trial began, up to the end of the run.</summary>
    public TimeSpan Served { get; private set; }

    /// <summary>How long it took until the first success of a check, or null.</summary>
    public TimeSpan? StartTime { get; private set; }

    /// <summary>Whether the command has ended, or is told to. Nothing changes after that.</summary>
    public bool IsOver { get; private set; }

    public LockUse? Lock { get; private set; }

    /// <summary>How the last check has failed, or null.</summary>
    public string? Symptom => _checks?.Failure;

    public bool FailsRepeatedly => _checks?.IsFailing == true;

    /// <summary>Explains <see cref="RunPhase.Failed"/>.</summary>
    public string Failure => $"{Symptom} for {SpokenDuration.Of(Patience)} (see --trial)";

    /// <summary>When <see cref="Advance"/> or <see cref="TakeCheck"/> has work, or null.</summary>
    public TimeSpan? Due => IsOver ? null
        : Phase == RunPhase.AwaitingLock ? Since + usual
        : IsChecked ? _checks!.Due
        : Phase == RunPhase.Trial ? Since + Length
        : null;

    private bool IsChecked => _checks is not null && Phase >= RunPhase.Starting && !IsOver;

    private TimeSpan Patience => StartTime is null ? startLimit.GetValueOrDefault() : usual;

    /// <summary>The command's process exists, or has got its lock.</summary>
    public void Begin(TimeSpan now)
    {
        // A check at once could still see what the previous run has left.
        if (startLimit is not null) _checks ??= new CheckSeries(now + (usual < s_trialPause ? usual : s_trialPause));
        (Phase, Since, _healthyAt) = (_checks is null ? RunPhase.Trial : RunPhase.Starting, now, now);
    }

    /// <summary>Says which lock the command uses, if any. A command that waits for it proves nothing.</summary>
    public void OnLock(LockUse? use, TimeSpan now)
    {
        if (IsOver || Phase is RunPhase.Launching or RunPhase.Passed) return;
        Lock = use;
        var (waits, hasWaited) = (use is { IsWaiting: true }, Phase < RunPhase.Starting);
        if (waits && !hasWaited) (Phase, Since, Served, StartTime) = (RunPhase.AwaitingLock, now, default, null);
        else if (hasWaited && !waits) Begin(now);
    }

    public void Advance(TimeSpan now)
    {
        if (IsOver) return;
        if (Phase is RunPhase.Trial or RunPhase.Passed) Served = now - Since;
        if (Phase == RunPhase.AwaitingLock && now - Since >= usual) Phase = RunPhase.Standby;
        if (Phase == RunPhase.Trial && _checks is null && Served >= Length) Phase = RunPhase.Passed;
    }

    /// <returns>Whether a check must begin now.</returns>
    public bool TakeCheck(TimeSpan now)
    {
        if (!IsChecked || !_checks!.TryBegin(now)) return false;
        _checkedAt = now;
        return true;
    }

    /// <summary>A check has ended. One that this run has not begun does not count.</summary>
    /// <param name="failure">Null after a success.</param>
    public void OnCheck(string? failure, TimeSpan now)
    {
        if (IsOver || _checks is not { Due: null } checks) return;
        if (failure is null && Phase >= RunPhase.Starting) OnHealthy(now);
        checks.OnResult(failure, now + (Phase >= RunPhase.Failed ? s_laterPause : s_trialPause));
        if (Phase is RunPhase.Starting or RunPhase.Trial && checks.IsFailing && _checkedAt - _healthyAt >= Patience)
            Phase = RunPhase.Failed;
    }

    public void End() => IsOver = true;

    private void OnHealthy(TimeSpan now)
    {
        StartTime ??= now - Since;
        if (Phase is RunPhase.Starting or RunPhase.Failed) (Phase, Since) = (RunPhase.Trial, now);
        (_healthyAt, Served) = (now, now - Since);
        if (Served >= Length) Phase = RunPhase.Passed;
    }
}
