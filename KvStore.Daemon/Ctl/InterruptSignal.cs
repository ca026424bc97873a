using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl.Framework.Children;

namespace KvStore.Daemon.Ctl;

/// <summary>Ctrl-C and SIGTERM as a cancellation, so that writes in flight can still tell their outcome; a second one ends the process at once.</summary>
internal sealed class InterruptSignal : IDisposable
{
    private readonly CancellationTokenSource _source = new();
    private readonly PosixSignalRegistration _interrupt;
    private readonly PosixSignalRegistration _terminate;
    private volatile int _received = ProcessSyscalls.SigInt;

    public InterruptSignal()
    {
        _interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        _terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
    }

    public CancellationToken Token => _source.Token;

    /// <summary>Ends the process by a signal, if a command has asked for that with its exit code.</summary>
    /// <returns>The exit status, if the process is still alive.</returns>
    public int Finish(int code)
    {
        if (code >= 0) return code;
        var signal = code == ExitCode.ByInterruption ? _received : -code;
        _ = ProcessSyscalls.SetHandler(signal, handler: 0);
        _ = ProcessSyscalls.Raise(signal);

        // The first process of a container does not die of its own signals.
        return 128 + signal;
    }

    public void Dispose()
    {
        _interrupt.Dispose();
        _terminate.Dispose();
        _source.Dispose();
    }

    private void OnSignal(PosixSignalContext signal)
    {
        if (_source.IsCancellationRequested) return;
        signal.Cancel = true;
        if (signal.Signal == PosixSignal.SIGTERM) _received = ProcessSyscalls.SigTerm;
        _source.Cancel();
    }
}
