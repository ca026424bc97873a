namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>Has the kernel ignore a signal, or take its default action, until this is disposed.</summary>
internal sealed unsafe class SignalDisposition : IDisposable
{
    /// <summary>Room for a struct sigaction, which has 152 bytes and begins with the handler.</summary>
    private readonly long[] _before = new long[32];

    public SignalDisposition(int signal, nint handler)
    {
        Signal = signal;
        fixed (long* before = _before) _ = ProcessSyscalls.ExchangeAction(signal, null, before);
        _ = ProcessSyscalls.SetHandler(signal, handler);
    }

    public int Signal { get; }

    public bool WasIgnored => _before[0] == ProcessSyscalls.IgnoreHandler;

    public void Dispose()
    {
        fixed (long* before = _before) _ = ProcessSyscalls.ExchangeAction(Signal, before, null);
    }
}
