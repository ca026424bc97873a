using System.Runtime.CompilerServices;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>
/// Receives the clients' large frames, and those that become large when they are decompressed. One thread does it, in bounded memory: it takes a
/// part of each connection's frame in turn. The threads that serve all other requests do not wait for it. The memory is shared by host.
/// </summary>
internal sealed class LargeFrames(ILane lane, FairShares? memory = null) : IDisposable
{
    /// <summary>For frames that have begun to arrive and are not yet handed on.</summary>
    private const long MemoryBytes = 4L * Limits.FrameBytes;

    /// <summary>How long a frame waits for memory. The connection is not read from meanwhile.</summary>
    private const int TimeoutMs = 1_000;

    private readonly Lock _gate = new();
    private readonly List<Place> _places = [];

    /// <summary>By host, in the order of their turns.</summary>
    private readonly OrderedDictionary<ulong, List<Place>> _waiting = [];
    private readonly FairShares _memory = memory ?? new FairShares(MemoryBytes);

    /// <summary>Smaller frames are taken where they arrive: that costs less than a tenth of a millisecond.</summary>
    public static bool IsLarge(long claim) => claim is > Limits.LargeFrameBytes and <= Limits.FrameBytes;

    /// <summary>Awaited, it goes on with the caller on the thread for large frames, when all others that wait for it have had a turn.</summary>
    public NextTurn SwitchToLane() => new(lane);

    /// <summary>
    /// Asks for the memory for one frame. When there is none within a second, <see cref="Place.IsHeld"/> is false.
    /// </summary>
    /// <param name="host">From which the frame comes. What it asks for, it gets in this order.</param>
    /// <param name="bytes">Of the frame.</param>
    /// <param name="wake">Called when the memory is wanted back: others wait for it, and the frame comes too slowly.</param>
    public async ValueTask<Place> EnterAsync(ulong host, int bytes, Action wake)
    {
        var place = new Place(this, host, bytes, wake);
        Place[] slow;
        lock (_gate)
        {
            if (!_waiting.TryGetValue(host, out var waiting)) _waiting.Add(host, waiting = []);
            waiting.Add(place);
            Admit();
            if (place.IsHeld) return place;
            slow = [.. _places.Where(other => other.IsSlow)];
        }

        foreach (var other in slow) other.AskBack();
        using var timeout = new Timer(static state => ((Place)state!).GiveUp(), place, TimeoutMs, Timeout.Infinite);
        await place.Decided.Task;
        return place;
    }

    public void Dispose() => lane.Dispose();

    /// <summary>Within the gate: hosts take turns, and of each host, whoever waits first goes first.</summary>
    private void Admit()
    {
        while (_waiting.FirstOrDefault(turn => _memory.TryTake(turn.Key, turn.Value[0].Bytes)) is (var host, { } waiting))
        {
            var next = waiting[0];
            Forget(host, next);

            // Its other frames wait behind those of the other hosts.
            if (_waiting.Remove(host)) _waiting.Add(host, waiting);
            _places.Add(next);
            next.Admit();
        }
    }

    /// <summary>Within the gate: a frame waits no longer. False if it did not wait.</summary>
    private bool Forget(ulong host, Place place)
    {
        if (!_waiting.TryGetValue(host, out var waiting) || !waiting.Remove(place)) return false;
        if (waiting.Count == 0) _waiting.Remove(host);
        return true;
    }

    /// <summary>The memory that one frame has, or does not get.</summary>
    internal sealed class Place(LargeFrames owner, ulong host, int bytes, Action wake) : IDisposable
    {
        /// <summary>What a frame has to come with while others wait for its memory.</summary>
        private const long MinBytesPerMs = 1 << 10;

        private long _sinceMs;
        private long _received;
        private volatile bool _isHeld;
        private volatile bool _isAskedBack;

        public int Bytes => bytes;

        public TaskCompletionSource Decided { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsHeld => _isHeld;

        /// <summary>Others wait, and this one comes too slowly: its holder disposes it.</summary>
        public bool IsAskedBack => _isAskedBack;

        /// <summary>After the first second.</summary>
        public bool IsSlow => Environment.TickCount64 - _sinceMs - TimeoutMs > Volatile.Read(ref _received) / MinBytesPerMs;

        public void Received(long count) => Interlocked.Add(ref _received, count);

        public void Dispose()
        {
            lock (owner._gate)
            {
                if (!_isHeld) return;
                _isHeld = false;
                owner._places.Remove(this);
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

        internal void GiveUp()
        {
            lock (owner._gate)
            {
                if (!owner.Forget(host, this)) return;
                owner.Admit();
            }

            Decided.TrySetResult();
        }

        internal void AskBack()
        {
            _isAskedBack = true;
            wake();
        }
    }

    /// <summary>See <see cref="SwitchToLane"/>.</summary>
    internal readonly struct NextTurn(ILane lane) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => false;

        public NextTurn GetAwaiter() => this;

        public void GetResult()
        {
        }

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation)
        {
            try
            {
                lane.Post(new WorkItem(continuation));
            }
            catch (ObjectDisposedException)
            {
                // The node stops: the connection finds out by itself.
                ThreadPool.UnsafeQueueUserWorkItem(static next => next(), continuation, preferLocal: false);
            }
        }
    }
}
