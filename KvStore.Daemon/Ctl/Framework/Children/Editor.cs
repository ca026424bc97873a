using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The user's editor. It has no <see cref="Guard"/>, because its window or server may outlive kvctl.</summary>
/// <param name="Command">Code for the shell, which may have options.</param>
internal sealed record Editor(string Command)
{
    /// <summary>After SIGHUP or SIGTERM, an editor that has got it too may take this long to rescue its text.</summary>
    private static readonly TimeSpan s_rescueTime = TimeSpan.FromSeconds(1);

    public static Editor Of(Func<string, string?> environment) =>
        new(((string[])["VISUAL", "EDITOR"]).Select(environment).FirstOrDefault(IsGiven) ?? "vi");

    /// <summary>Waits for the editor. Meanwhile only the editor gets Ctrl-C and Ctrl-\, as with system(3).</summary>
    /// <exception cref="IOException">The shell cannot be started.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The editor may still run.</exception>
    public async Task<ChildExit> RunAsync(string path, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        using var terminal = ChildProcess.KeepTerminalSettings();
        using var interrupt = new SignalDisposition(SigInt, IgnoreHandler);
        using var quit = new SignalDisposition(SigQuit, IgnoreHandler);

        // Otherwise the kernel, or the runtime in a container's first process, could discard the exit status.
        using var child = new SignalDisposition(SigChld, DefaultHandler);
        var defaults = new[] { interrupt, quit }.Where(one => !one.WasIgnored).Select(one => one.Signal);

        // The trap lets the shell wait for the editor, which does not inherit it. The path is never read as code.
        string[] words = ["sh", "-c", $"trap : HUP INT QUIT TERM; {Command} \"$1\"", "sh", path];
        var spawn = new Spawn([.. "/bin/sh"u8], [.. words.Select(RawArguments.ToBytes)], ChildEnvironment.Variables())
        {
            Defaults = SignalSet.Of([.. defaults]),
        };
        if (spawn.Start(out var shell) is var error and not 0)
            throw new IOException($"cannot run /bin/sh for the editor: {Marshal.GetPInvokeErrorMessage(error)}");
        var ended = Task.Factory.StartNew(
            () => AwaitExit(shell), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await Task.WhenAny(ended.WaitAsync(cancellation));
        await Task.WhenAny(ended.WaitAsync(s_rescueTime, CancellationToken.None));
        cancellation.ThrowIfCancellationRequested();
        return await ended;
    }

    private static bool IsGiven(string? variable) => !string.IsNullOrWhiteSpace(variable);

    private static ChildExit AwaitExit(int pid)
    {
        int status;
        while (Wait(pid, out status, 0) < 0)
            if (Marshal.GetLastPInvokeError() != InterruptedCall) return ChildExit.Killed;
        return ChildExit.OfWaitStatus(status);
    }
}
