using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Wire;
using Microsoft.Win32.SafeHandles;
using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

internal sealed record ChildOptions
{
    public static readonly TimeSpan UsualStopTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Added to the environment that kvctl was started with.</summary>
    public IReadOnlyList<(string Name, string Value)> Variables { get; init; } = [];

    /// <summary>
    /// Writes the command's standard input; null passes on kvctl's own. It goes to a file in memory before the command starts, so the command never takes a
    /// part for the whole, and need not read it.
    /// </summary>
    public Action<Stream>? WriteInput { get; init; }

    /// <summary>Returns how long the command may still run. The guard enforces the last answer, even while kvctl is stopped.</summary>
    public Func<TimeSpan>? Remaining { get; init; }

    /// <summary>Sends SIGTERM to the command and its descendants. From then on, <see cref="Remaining"/> is not extended.</summary>
    public CancellationToken Stop { get; init; }

    /// <summary>
    /// For a command without <see cref="Remaining"/>: the time from <see cref="Stop"/> to SIGKILL. Its descendants then
    /// get SIGTERM only when it has ended, so that it can stop its workers itself. They get the same time after a
    /// signal to kvctl, or <see cref="UsualStopTimeout"/> if this is null.
    /// </summary>
    public TimeSpan? StopTimeout { get; init; }

    /// <summary>Whether descendants in a session of their own may outlive the command and kvctl.</summary>
    public bool SparesDaemons { get; init; }

    /// <summary>Is called on another thread when the command's process exists.</summary>
    public Action? OnStarted { get; init; }

    /// <summary>The command gets a SIGTERM or SIGINT only when the task of this call has ended.</summary>
    public Func<Task>? BeforeStop { get; init; }

    /// <summary>Is called on another thread when that process has ended. Its descendants may still run.</summary>
    public Action? OnEnded { get; init; }
}

/// <summary>Runs the command after `--` under a <see cref="Guard"/>, and forwards kvctl's signals to it. Only one may run at a time.</summary>
internal static class ChildProcess
{
    /// <summary>The deadline is renewed this often within the time that remains, so that the guard's copy is never far behind.</summary>
    private const int RenewalsPerDeadline = 8;

    private static readonly int[] s_forwarded = [SigHup, SigInt, SigQuit, SigUsr1, SigUsr2, SigAlrm, SigTerm];

    private static volatile bool s_isServing;

    /// <summary>Whether a command runs that kvctl has not begun to stop.</summary>
    public static bool IsServing => s_isServing;

    /// <summary>Runs the command until it and all its descendants have ended. SIGINT and SIGTERM also cancel <see cref="CtlContext.Interrupted"/>.</summary>
    /// <exception cref="CannotRunException">It could not be started.</exception>
    /// <exception cref="OperationCanceledException">kvctl was interrupted before the start.</exception>
    public static async Task<ChildExit> RunAsync(ChildCommand command, ChildOptions options, CtlContext context)
    {
        var (channel, guardsEnd) = GuardChannel.Pair();
        var hasSignal = false;
        var signals = Forward(channel, options.BeforeStop, () => Volatile.Write(ref hasSignal, true));
        try
        {
            var stopTimeout = options.StopTimeout ?? ChildOptions.UsualStopTimeout;
            channel.Send(new GuardMessage(GuardMessageKind.StopTimeout, (long)stopTimeout.TotalNanoseconds));
            if (options.SparesDaemons) channel.Send(new GuardMessage(GuardMessageKind.SpareDaemons));
            int guard;
            using (guardsEnd) guard = StartGuard(command, options, guardsEnd, context);
            using var suspension = ProcessStatus.Own.HasTerminal ? new Suspension() : null;
            var ended = Task.Factory.StartNew(
                () => AwaitReport(channel, guard, options, suspension, SayKilling),
                default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            s_isServing = true;
            await SuperviseAsync(channel, options, ended);
            s_isServing = false;
            var report = await ended;
            if (report.Kind == GuardMessageKind.EndedEarly)
            {
                context.Say($"kvctl: '{command.Name}' left processes running, which were terminated: it must wait "
                    + $"for them, or {(options.SparesDaemons ? "start them with setsid" : "stop them")}");
            }

            var exit = report.Kind switch
            {
                GuardMessageKind.Ended => ChildExit.OfWaitStatus((int)report.Value),
                GuardMessageKind.EndedEarly => ChildExit.OfWaitStatus((int)report.Value) with { LeftProcesses = true },
                GuardMessageKind.NotStarted => throw command.Failure((int)report.Value),
                _ => ChildExit.Killed with { IsExpired = report.Kind == GuardMessageKind.Expired },
            };
            return exit with { FollowsSignal = Volatile.Read(ref hasSignal) };
        }
        finally
        {
            foreach (var registration in signals) registration.Dispose();
            channel.Dispose();
        }

        void SayKilling() =>
            context.Say($"kvctl: killing the processes that '{command.Name}' has left, which did not end in time");
    }

    /// <summary>Replaces this process with the command, which keeps its pid and its inherited descriptors.</summary>
    /// <returns>Only if that has failed.</returns>
    /// <exception cref="OperationCanceledException">kvctl was interrupted before.</exception>
    public static CannotRunException Become(ChildCommand command, IReadOnlyList<(string Name, string Value)> variables, CtlContext context)
    {
        var spawn = new Spawn(RawArguments.ToBytes(command.Location), [.. command.Words.Select(RawArguments.ToBytes)], Variables(variables, context));

        // From here on, kvctl's handlers would swallow a signal that is meant to stop the service.
        foreach (var signal in (int[])[SigInt, SigTerm])
            if (SetHandler(signal, DefaultHandler) == IgnoreHandler) _ = SetHandler(signal, IgnoreHandler);
        context.Interrupted.ThrowIfCancellationRequested();
        return command.Failure(spawn.Replace());
    }

    /// <summary>After `fg` the runtime would restore the terminal's settings, over those of the command.</summary>
    public static PosixSignalRegistration KeepTerminalSettings() =>
        PosixSignalRegistration.Create(PosixSignal.SIGCONT, signal => signal.Cancel = true);

    private static List<PosixSignalRegistration> Forward(
        GuardChannel channel, Func<Task>? beforeStop, Action onSignal) =>
    [
        .. s_forwarded.Select(number => PosixSignalRegistration.Create((PosixSignal)number, signal =>
        {
            signal.Cancel = true;
            onSignal();

            // The terminal sends Ctrl-C and Ctrl-\ to the command, too. Many programs take a second one as an order to skip their cleanup.
            if (number is SigInt or SigQuit && ProcessStatus.Own.IsInForeground) return;
            var message = new GuardMessage(GuardMessageKind.Signal, number);
            if (beforeStop is null || number is not (SigInt or SigTerm)) channel.Send(message);
            else _ = beforeStop().ContinueWith(_ => channel.Send(message), TaskScheduler.Default);
        })),

        KeepTerminalSettings(),
    ];

    private static int StartGuard(ChildCommand command, ChildOptions options, GuardChannel channel, CtlContext context)
    {
        using var input = options.WriteInput is { } write ? InputFile(write) : null;

        // Signals are forwarded by now, so none falls between this check and the start.
        context.Interrupted.ThrowIfCancellationRequested();
        if (!options.SparesDaemons) BecomeSubreaper();

        // The command has another pid, and would conclude that the watchdog is not its own.
        var variables = Variables(options.Variables, context);
        if (WatchdogFeeder.OwnsWatchdog(context.Streams.Environment)) Set(variables, (WatchdogFeeder.WatchdogPidVariable, null));
        var spawn = Guard.For(
            [.. command.Words.Select(RawArguments.ToBytes)], variables, channel, DeadlineNs(options),
            input is null ? [] : [((int)input.SafeFileHandle.DangerousGetHandle(), 0)]);
        return spawn.Start(out var guard) is var error and not 0
            ? throw new CannotRunException($"cannot run '{command.Name}': {Marshal.GetPInvokeErrorMessage(error)}", ExitCode.CannotRun)
            : guard;
    }

    private static FileStream InputFile(Action<Stream> write)
    {
        const int MemoryFileCloseOnExec = 1;
        var descriptor = Checked(Libc.CreateMemoryFile("input", MemoryFileCloseOnExec));
        var file = new FileStream(new SafeFileHandle(descriptor, ownsHandle: true), FileAccess.Write, 1 << 16);
        try
        {
            write(file);

            // Seeking flushes the buffer. The command reads from this position.
            file.Position = 0;
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Returns the environment of a command: that of kvctl, with these variables.</summary>
    public static List<byte[]> Variables(IReadOnlyList<(string Name, string Value)> added, CtlContext context)
    {
        var variables = ChildEnvironment.Variables();
        foreach (var (name, value) in context.Settings.Inherited) Set(variables, (name, value));
        Set(variables, [.. added]);

        // Mark the command's writes as those of a program, unless the user has chosen, or a lock implies it.
        var isDecided = context.Streams.Environment(GlobalOptions.ManualVariable) is { Length: > 0 }
            || added.Any(variable => variable.Name == HeldLock.Variable);
        if (!isDecided) Set(variables, (GlobalOptions.ManualVariable, "false"));
        return variables;
    }

    /// <summary>Replaces variables in one pass, because there may be 100,000. A null value removes its name.</summary>
    /// <param name="changes">Each name occurs once.</param>
    internal static void Set(List<byte[]> variables, params (string Name, string? Value)[] changes)
    {
        var starts = changes.Select(change => (ReadOnlyMemory<byte>)RawArguments.ToBytes($"{change.Name}="))
            .ToHashSet(KeyComparer.Instance);
        variables.RemoveAll(variable => starts.Contains(variable.AsMemory(0, Array.IndexOf(variable, (byte)'=') + 1)));
        foreach (var (name, value) in changes)
            if (value is not null) variables.Add(RawArguments.ToBytes($"{name}={value}"));
    }

    /// <summary>Reads the clock first, so that a pause between the two readings makes the deadline earlier and not later.</summary>
    private static long DeadlineNs(ChildOptions options) =>
        options.Remaining is { } remaining ? BootTimeNs() + (remaining().Ticks * TimeSpan.NanosecondsPerTick) : Guard.NoDeadline;

    private static async Task SuperviseAsync(GuardChannel channel, ChildOptions options, Task ended)
    {
        while (!ended.IsCompleted)
        {
            var isStopped = options.Stop.IsCancellationRequested;
            if (isStopped && options.StopTimeout is { } timeout)
            {
                var killAtNs = BootTimeNs() + (long)timeout.TotalNanoseconds;
                channel.Send(new GuardMessage(GuardMessageKind.Deadline, killAtNs));
                channel.Send(new GuardMessage(GuardMessageKind.Signal, SigTerm));
                return;
            }

            channel.Send(new GuardMessage(GuardMessageKind.Deadline, DeadlineNs(options)));
            if (isStopped)
            {
                channel.Send(new GuardMessage(GuardMessageKind.Terminate));
                return;
            }

            var pause = options.Remaining is { } remaining
                ? TimeSpan.FromMilliseconds(Math.Clamp(remaining().TotalMilliseconds / RenewalsPerDeadline, 10, 60_000))
                : Timeout.InfiniteTimeSpan;
            await ended.WaitAsync(pause, options.Stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static GuardMessage AwaitReport(
        GuardChannel channel, int guard, ChildOptions options, Suspension? suspension, Action onKilling)
    {
        GuardMessage report;
        while (!(report = channel.Receive(waits: true)!.Value).IsLast)
        {
            if (report.Kind == GuardMessageKind.Stopped) suspension?.Follow((int)report.Value);
            else if (report.Kind == GuardMessageKind.CommandStarted) options.OnStarted?.Invoke();
            else if (report.Kind == GuardMessageKind.CommandEnded) options.OnEnded?.Invoke();
            else if (report.Kind == GuardMessageKind.KillingDescendants) onKilling();
        }

        while (Wait(guard, out _, 0) < 0 && Marshal.GetLastPInvokeError() == InterruptedCall) continue;

        // As the first process of a container, kvctl inherits the daemons, and must reap those that have ended.
        while (options.SparesDaemons && Wait(-1, out _, NoHang) > 0) continue;
        if (options.SparesDaemons) return report;

        // If the guard was killed, its children are now those of kvctl.
        while (report.Kind == GuardMessageKind.Closed && ProcessStatus.Descendants([]) is [var child, ..] all)
        {
            foreach (var pid in all) _ = Kill(pid, SigKill);
            _ = Wait(child, out _, 0);
        }

        return report;
    }
}
