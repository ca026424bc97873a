namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>Does something once a second until it is disposed: not a moment longer, and never twice at the same time.</summary>
internal sealed class EverySecond : IDisposable
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Action _tick;
    private readonly Timer _timer;
    private bool _ended;

    public EverySecond(Action tick)
    {
        _tick = tick;
        _timer = new Timer(_ => Tick(), null, s_interval, s_interval);
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_gate) _ended = true;
    }

    private void Tick()
    {
        lock (_gate)
        {
            // A tick can be in flight when the timer is disposed.
            if (!_ended) _tick();
        }
    }
}
