using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>
/// Makes kvctl stop after its command, and only if the command does. The shell takes the terminal back as soon as kvctl
/// stops. If kvctl stopped on Ctrl-Z by itself, the command could still read what the user types for the shell. A
/// command that ignores Ctrl-Z would also run on while its lock expires.
/// </summary>
/// <remarks>Create it after the start of the guard, or the command would inherit an ignored SIGTSTP.</remarks>
internal sealed class Suspension : IDisposable
{
    private const int Block = 0, Replace = 2;

    private readonly SignalDisposition _ignored = new(SigTstp, IgnoreHandler);

    /// <summary>The runtime's handler sets the terminal's modes. In the background, that can stop kvctl by SIGTTOU.</summary>
    private readonly SignalDisposition _unhandled = new(SigCont, DefaultHandler);

    /// <summary>Stops kvctl if the command is still stopped, and returns when kvctl continues.</summary>
    public void Follow(int command)
    {
        if (_ignored.WasIgnored) return;

        // The guard sends SIGCONT when the command continues, and that discards a pending stop. So the stop must be
        // pending before the check: a SIGCONT between a check and a later stop would leave kvctl stopped for good.
        _ = SetThreadMask(Block, SignalSet.Of(SigTstp), out var mask);
        _ = Raise(SigTstp);
        if (ProcessStatus.Of(command) is { IsStopped: true }) _ = SetHandler(SigTstp, DefaultHandler);
        _ = SetThreadMask(Replace, mask, out _);
        _ = SetHandler(SigTstp, IgnoreHandler);
    }

    public void Dispose()
    {
        _unhandled.Dispose();
        _ignored.Dispose();
    }
}
