namespace KvStore.Protocol.Client;

/// <summary>Runs a client's periodic work only when some of it is due. Any thread may ask for an earlier tick. Ticks never overlap.</summary>
/// <remarks>
/// Ticks fall on multiples of <see cref="StepMs"/>. So due times that lie close together share a tick, also across the clients of a process, and a request
/// rarely needs an earlier tick than the request before it.
/// </remarks>
internal sealed class TickTimer : IDisposable
{
    public const int StepMs = 20;
    public const long Never = long.MaxValue;

    private readonly Lock _gate = new();
    private readonly Func<long, long> _tick;
    private readonly Func<long> _nowMs;
    private readonly ITimer _timer;
    private long _dueMs = Never;
    private bool _isTicking;

    /// <param name="tick">Gets the current time, and returns when it is due again, or <see cref="Never"/>.</param>
    /// <param name="time">Makes the timer.</param>
    /// <param name="nowMs">The clock of all due times.</param>
    public TickTimer(Func<long, long> tick, TimeProvider time, Func<long> nowMs)
    {
        (_tick, _nowMs) = (tick, nowMs);
        _timer = time.CreateTimer(static state => ((TickTimer)state!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Asks for a tick at this time. It takes no lock if an earlier tick is planned, which must then return this time again.</summary>
    /// <remarks>The caller must have published the work under a lock that the tick takes, too. Otherwise a tick that begins now could miss it.</remarks>
    public void TickAt(long dueMs)
    {
        if (dueMs <= Volatile.Read(ref _dueMs) - StepMs) Plan(dueMs);
    }

    /// <summary>Asks for a tick at the next step. That tick sees all that the caller has written.</summary>
    public void TickSoon() => Plan(0);

    public void Dispose() => _timer.Dispose();

    private void Plan(long dueMs)
    {
        lock (_gate)
        {
            var stepMs = StepOf(dueMs);
            if (stepMs >= _dueMs) return;
            Volatile.Write(ref _dueMs, stepMs);
            if (!_isTicking) Arm();
        }
    }

    private void Tick()
    {
        lock (_gate)
        {
            if (_isTicking) return;
            _isTicking = true;
            Volatile.Write(ref _dueMs, Never);
        }

        var nextMs = _tick(_nowMs());
        lock (_gate)
        {
            _isTicking = false;
            Volatile.Write(ref _dueMs, Math.Min(_dueMs, StepOf(nextMs)));
            if (_dueMs != Never) Arm();
        }
    }

    /// <summary>The first step in the future at which this time has come.</summary>
    private long StepOf(long dueMs) => dueMs == Never ? Never : (Math.Max(dueMs, _nowMs() + 1) + StepMs - 1) / StepMs * StepMs;

    private void Arm() => _timer.Change(TimeSpan.FromMilliseconds(Math.Max(0, _dueMs - _nowMs())), Timeout.InfiniteTimeSpan);
}
