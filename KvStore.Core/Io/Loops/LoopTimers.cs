using System.Runtime.InteropServices;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// The timers of an event loop. They share a timerfd in its epoll set, so a timer wakes only the loop. One of the runtime would wake three threads. Only the
/// loop uses this class.
/// </summary>
internal sealed unsafe class LoopTimers : IDisposable
{
    private readonly PriorityQueue<Entry, long> _byDueNs = new();

    /// <summary>The time since boot for which the timerfd is set.</summary>
    private long _armedNs = long.MaxValue;

    public FileDescriptor Descriptor { get; } = SocketCalls.CreateTimer(Native.ClockBootTime, Native.CloseOnExec) is >= 0 and var descriptor
        ? new FileDescriptor(descriptor)
        : throw new IOException($"timerfd_create: {Marshal.GetLastPInvokeErrorMessage()}");

    /// <returns>Dispose cancels the timer.</returns>
    public IDisposable Add(long dueNs, IWorkItem item)
    {
        var entry = new Entry { Item = item };
        _byDueNs.Enqueue(entry, dueNs);
        return entry;
    }

    /// <summary>Sets the timerfd for the earliest timer. The loop calls this before it waits.</summary>
    public void Arm(SystemClock clock)
    {
        while (_byDueNs.TryPeek(out var first, out _) && first.Item is null) _byDueNs.Dequeue();
        if (!_byDueNs.TryPeek(out _, out var dueNs) || dueNs >= _armedNs) return;
        _armedNs = dueNs;

        // A delay of 0 would disarm the timerfd.
        var (seconds, nanoseconds) = Math.DivRem(Math.Max(1, dueNs - clock.BootTimeNs), 1_000_000_000);
        var intervalAndDelay = stackalloc Native.TimeSpec[] { default, new() { Seconds = seconds, Nanoseconds = nanoseconds } };
        if (SocketCalls.SetTimer(Descriptor, 0, intervalAndDelay, null) != 0) throw new IOException($"timerfd_settime: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>The timerfd has expired. Adds the items whose time has come to <paramref name="due"/>.</summary>
    public void OnExpired(long nowNs, List<IWorkItem> due)
    {
        _armedNs = long.MaxValue;
        while (_byDueNs.TryPeek(out _, out var dueNs) && dueNs <= nowNs) due.Add(_byDueNs.Dequeue());
    }

    public void Dispose() => Descriptor.Dispose();

    private sealed class Entry : IWorkItem, IDisposable
    {
        public IWorkItem? Item { get; set; }

        public void Execute() => Item?.Execute();

        public void Dispose() => Item = null;
    }
}
