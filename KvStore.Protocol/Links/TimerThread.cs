namespace KvStore.Protocol.Links;

/// <summary>Timers that fire while all threads of the pool are blocked. Their callbacks share one thread, and must not block.</summary>
internal sealed class TimerThread : TimeProvider
{
    private static readonly Lazy<TimerThread> s_shared = new(() => new TimerThread());

    private readonly SortedSet<OneShot> _armed = new(Comparer<OneShot>.Create((a, b) => a.Due.CompareTo(b.Due)));
    private long _sequence;

    private TimerThread() => new Thread(Run) { IsBackground = true, Name = "kvd-timers" }.UnsafeStart();

    public static TimerThread Shared => s_shared.Value;

    /// <param name="period">Must be infinite.</param>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new OneShot(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private void Run()
    {
        while (true)
        {
            var due = TakeDue();
            lock (OwnThreads.Turn) due.Callback();
        }
    }

    private OneShot TakeDue()
    {
        lock (_armed)
        {
            while (true)
            {
                var first = _armed.Min;
                var waitMs = first?.Due.AtMs - Environment.TickCount64 ?? int.MaxValue;
                if (waitMs <= 0 && _armed.Remove(first!)) return first!;
                Monitor.Wait(_armed, (int)Math.Min(waitMs, int.MaxValue));
            }
        }
    }

    private sealed class OneShot(TimerThread owner, Action callback) : ITimer
    {
        private bool _isDisposed;

        public Action Callback => callback;

        public (long AtMs, long Sequence) Due { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            ArgumentOutOfRangeException.ThrowIfNotEqual(period, Timeout.InfiniteTimeSpan);
            lock (owner._armed)
            {
                owner._armed.Remove(this);
                if (_isDisposed || dueTime == Timeout.InfiniteTimeSpan) return !_isDisposed;
                Due = (Environment.TickCount64 + (long)dueTime.TotalMilliseconds, ++owner._sequence);
                owner._armed.Add(this);
                if (owner._armed.Min == this) Monitor.Pulse(owner._armed);
                return true;
            }
        }

        public void Dispose()
        {
            lock (owner._armed)
            {
                _isDisposed = true;
                owner._armed.Remove(this);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
