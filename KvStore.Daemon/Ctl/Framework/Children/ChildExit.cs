namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>How a command ended.</summary>
/// <param name="Code">Its exit status, or 128 plus the signal, as a shell reports it.</param>
/// <param name="Signal">The signal that ended it, or 0.</param>
/// <param name="IsExpired">It was killed, or not started, because <see cref="ChildOptions.Remaining"/> ran out.</param>
internal readonly record struct ChildExit(int Code, int Signal = 0, bool IsExpired = false)
{
    public static ChildExit Killed => OfWaitStatus(ProcessSyscalls.SigKill);

    public bool IsSuccess => Code == 0;

    /// <summary>A signal that asks for a stop is no failure.</summary>
    public bool IsFailure => !IsSuccess && OwnCode == Code;

    /// <summary>Whether kvctl has got a signal for it, which may have asked for this end.</summary>
    public bool FollowsSignal { get; init; }

    /// <summary>Whether it ended by itself before its descendants did, so that their work was cut short.</summary>
    public bool LeftProcesses { get; init; }

    /// <summary>
    /// What a command of kvctl returns to end in the same way. For these signals systemd reports a clean stop, and a shell leaves its loop, only if kvctl
    /// itself dies of them.
    /// </summary>
    public int OwnCode => Signal is ProcessSyscalls.SigHup or ProcessSyscalls.SigInt or ProcessSyscalls.SigTerm ? ExitCode.BySignal(Signal) : Code;

    /// <summary>For the table of `kvctl services`.</summary>
    public string Brief => Signal == 0 ? $"exited with {Code}" : ToString();

    public static ChildExit OfWaitStatus(int status) => (status & 0x7F) is var signal and not 0 ? new(128 + signal, signal) : new((status >> 8) & 0xFF);

    public override string ToString() => Signal == 0 ? $"exited with status {Code}" : $"was ended by signal {Signal}";
}
