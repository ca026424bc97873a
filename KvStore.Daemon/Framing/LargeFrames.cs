using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Framing;

/// <summary>
/// Receives the clients' large frames, and those that become large when they are decompressed, on one thread and in bounded memory. The thread alternates
/// between the connections, and the event loops never wait for it. The memory is divided fairly among hosts.
/// </summary>
internal sealed class LargeFrames(IScheduler scheduler, FairShares? memory = null) : IDisposable
{
    /// <summary>The memory for frames that have begun to arrive and are not handled yet.</summary>
    private const long MemoryBytes = 4L * Limits.FrameBytes;

    /// <summary>How long a frame waits for memory. The connection is not read from meanwhile.</summary>
    private const int TimeoutMs = 1_000;

    private readonly WorkerPool _pool = new(scheduler, "large-requests", threads: 1);
    private readonly Lock _gate = new();
    private readonly List<Reservation> _reservations = [];

    /// <summary>The waiting frames of each host. The hosts are served round-robin, in this order.</summary>
    private readonly OrderedDictionary<ulong, List<Reservation>> _waiting = [];
    private readonly FairShares _memory = memory ?? new FairShares(MemoryBytes / MemoryLimit.Divisor);

    /// <summary>Smaller frames are handled on the event loop, which costs less than a tenth of a millisecond.</summary>
    public static bool IsLarge(long claim) => claim is > Limits.LargeFrameBytes and <= Limits.FrameBytes;

    /// <summary>Continues the awaiting caller on the thread for large frames, behind all others that are queued there.</summary>
    public WorkerPool.ThreadSwitch SwitchToLane() => _pool.SwitchTo();

    /// <summary>Reserves the memory for one frame. If there is none within a second, <see cref="Reservation.IsHeld"/> is false.</summary>
    /// <param name="host">The sender's host. Its frames get memory in the order of these calls.</param>
    /// <param name="bytes">The size of the frame.</param>
    /// <param name="wake">Called when the reservation is revoked, because other frames wait and this one arrives too slowly.</param>
    public async ValueTask<Reservation> EnterAsync(ulong host, int bytes, Action wake)
    {
        var reservation = new Reservation(this, host, bytes, wake);
        Reservation[] slow;
        lock (_gate)
        {
            if (!_waiting.TryGetValue(host, out var waiting)) _waiting.Add(host, waiting = []);
            waiting.Add(reservation);
            Admit();
            if (reservation.IsHeld) return reservation;
            slow = [.. _reservations.Where(other => other.IsSlow)];
        }

        foreach (var other in slow) other.Revoke();
        using var timeout = new Timer(static state => ((Reservation)state!).TimeOut(), reservation, TimeoutMs, Timeout.Infinite);
        await reservation.Decided.Task;
        return reservation;
    }

    public void Dispose() => _pool.Dispose();

    /// <summary>Grants memory round-robin among hosts, and first come, first served within a host. The caller holds the lock.</summary>
    private void Admit()
    {
        while (_waiting.FirstOrDefault(queue => _memory.TryTake(queue.Key, queue.Value[0].Bytes)) is (var host, { } waiting))
        {
            var next = waiting[0];
            Forget(host, next);

            // Its other frames wait behind those of the other hosts.
            if (_waiting.Remove(host)) _waiting.Add(host, waiting);
            _reservations.Add(next);
            next.Admit();
        }
    }

    /// <summary>Removes a frame from the queue. False if it was not waiting. The caller holds the lock.</summary>
    private bool Forget(ulong host, Reservation reservation)
    {
        if (!_waiting.TryGetValue(host, out var waiting) || !waiting.Remove(reservation)) return false;
        if (waiting.Count == 0) _waiting.Remove(host);
        return true;
    }

    /// <summary>One frame's claim on memory, which may be refused or revoked.</summary>
    internal sealed class Reservation(LargeFrames owner, ulong host, int bytes, Action wake) : IDisposable
    {
        /// <summary>The rate at which a frame must arrive while others wait for its memory.</summary>
        private const long MinBytesPerMs = 1 << 10;

        private long _sinceMs;
        private long _received;
        private volatile bool _isHeld;
        private volatile bool _isRevoked;

        public int Bytes => bytes;

        public TaskCompletionSource Decided { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsHeld => _isHeld;

        /// <summary>Other frames wait, and this one arrives too slowly. Its holder must dispose it.</summary>
        public bool IsRevoked => _isRevoked;

        /// <summary>The first second does not count.</summary>
        public bool IsSlow => Environment.TickCount64 - _sinceMs - TimeoutMs > Volatile.Read(ref _received) / MinBytesPerMs;

        public void Received(long count) => Interlocked.Add(ref _received, count);

        public void Dispose()
        {
            lock (owner._gate)
            {
                if (!_isHeld) return;
                _isHeld = false;
                owner._reservations.Remove(this);
                owner._memory.Return(host, bytes);
                owner.Admit();
            }
        }

        internal void Admit()
        {
            _sinceMs = Environment.TickCount64;
            _isHeld = true;
            Decided.TrySetResult();
        }

        internal void TimeOut()
        {
            lock (owner._gate)
            {
                if (!owner.Forget(host, this)) return;
                owner.Admit();
            }

            Decided.TrySetResult();
        }

        internal void Revoke()
        {
            _isRevoked = true;
            wake();
        }
    }
}
