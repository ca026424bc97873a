namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>How far one run of the command has come.</summary>
internal enum RunPhase
{
    /// <summary>It has its values, and no process yet.</summary>
    Starting,

    Trial,

    /// <summary>It waits for a lock, so the clock of its trial is stopped.</summary>
    AwaitingLock,

    /// <summary>It has waited for a lock for as long as a trial lasts.</summary>
    Standby,

    /// <summary>The time of its trial is over, and its health check decides.</summary>
    Checking,

    /// <summary>
    /// Its check fails, but there are no other values to return to. It runs on, and is checked again.
    /// </summary>
    Unhealthy,

    /// <summary>Its check fails, so it must stop. That counts as a crash.</summary>
    Failing,

    /// <summary>It has passed its trial.</summary>
    Passed,

    /// <summary>It has ended before it passed, or is told to end.</summary>
    Stopping,

    StoppingAfterTrial,
}

/// <summary>What the command's failures have made of the cluster's latest values.</summary>
internal enum ValueVerdict
{
    Wanted,

    /// <summary>
    /// The command has failed once with them. The saved values replace them until the second attempt.
    /// </summary>
    Paused,

    /// <summary>The saved values replace them.</summary>
    Rejected,

    /// <summary>They are rejected, but a client has written them again, so they will get another attempt.</summary>
    Rewritten,
}

internal enum ValueEvent
{
    Start,
    Running,
    LockWait,
    LockWaitOver,
    TrialOver,
    Healthy,
    Unhealthy,
    UnhealthyWithCopy,
    Stop,
    Exit,
    NewVariables,
    Failure,
    LastFailure,
    Rewrite,
    PauseOver,
}

/// <summary>The state of a <see cref="ValueChoice"/>, with all its transitions.</summary>
internal readonly record struct ValueState(RunPhase Run, ValueVerdict Latest)
{
    public bool HasPassed => Run is RunPhase.Passed or RunPhase.StoppingAfterTrial;

    public bool UsesCopy => Latest != ValueVerdict.Wanted;

    public bool IsStopping => Run is RunPhase.Stopping or RunPhase.StoppingAfterTrial;

    public bool IsChecked => Run is RunPhase.Checking or RunPhase.Unhealthy;

    /// <summary>An event without a row changes nothing.</summary>
    public ValueState After(ValueEvent input) => (input, Run, Latest) switch
    {
        (ValueEvent.Start, _, _) => To(RunPhase.Starting),
        (ValueEvent.Running, RunPhase.Starting, _) => To(RunPhase.Trial),
        (ValueEvent.LockWait, RunPhase.Trial, _) => To(RunPhase.AwaitingLock),
        (ValueEvent.LockWaitOver, RunPhase.AwaitingLock or RunPhase.Standby, _) => To(RunPhase.Trial),
        (ValueEvent.TrialOver, RunPhase.AwaitingLock, _) => To(RunPhase.Standby),
        (ValueEvent.TrialOver, RunPhase.Trial, _) => To(RunPhase.Checking),
        (ValueEvent.Healthy, RunPhase.Checking or RunPhase.Unhealthy, _) => To(RunPhase.Passed),
        (ValueEvent.Unhealthy, RunPhase.Checking, _) => To(RunPhase.Unhealthy),
        (ValueEvent.UnhealthyWithCopy, RunPhase.Checking, _) => To(RunPhase.Failing),
        (ValueEvent.Stop, not RunPhase.Failing, _) or (ValueEvent.Exit, _, _) =>
            To(HasPassed ? RunPhase.StoppingAfterTrial : RunPhase.Stopping),

        (ValueEvent.NewVariables, _, _) => To(ValueVerdict.Wanted),
        (ValueEvent.Failure, _, _) => To(ValueVerdict.Paused),
        (ValueEvent.LastFailure, _, _) => To(ValueVerdict.Rejected),
        (ValueEvent.Rewrite, _, ValueVerdict.Rejected) => To(ValueVerdict.Rewritten),
        (ValueEvent.PauseOver, _, ValueVerdict.Paused or ValueVerdict.Rewritten) => To(ValueVerdict.Wanted),
        _ => this,
    };

    private ValueState To(RunPhase run) => this with { Run = run };

    private ValueState To(ValueVerdict latest) => this with { Latest = latest };
}
