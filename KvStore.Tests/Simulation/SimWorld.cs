using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Tests.Simulation;

/// <summary>
/// Simulated time and everything that happens in it, on one thread: events run in the order of their time, ties in the order they were made.
/// </summary>
internal sealed class SimWorld(ulong seed)
{
    private readonly PriorityQueue<Action, (long AtNs, ulong Number)> _events = new();
    private readonly List<(long AtNs, long ForNs)> _skips = [];
    private ulong _next;
    private long _skippedNs;

    /// <summary>Nanoseconds since the simulated boot. Starts above zero: zero means "never" in the product.</summary>
    public long NowNs => LivedNs + _skippedNs;

    /// <summary>The same without the skips. Delays and durations count in this time.</summary>
    public long LivedNs { get; private set; } = 1_000_000_000;

    /// <summary>The right wall time when <see cref="NowNs"/> was zero. Set it before the first host starts.</summary>
    public long EpochMs { get; set; } = 1_764_000_000_000;

    public IReadOnlyList<(long AtNs, long ForNs)> Skips => _skips;

    public Prng Random { get; } = new(seed);

    public ulong Steps { get; private set; }

    /// <summary>The time that passes within each sync. It delays the whole world, so it must be tiny.</summary>
    public long SyncNs { get; set; }

    public void OnSync() => LivedNs += SyncNs;

    public void At(long atNs, Action action) =>
        _events.Enqueue(action, (Math.Max(atNs, NowNs) - _skippedNs, _next++));

    public void After(long delayNs, Action action) => At(NowNs + delayNs, action);

    /// <summary>
    /// Moves all clocks forward, also within an event. Pending events keep the rest of their delays, as the timers of a
    /// suspended Linux host do.
    /// </summary>
    public void Skip(long ns)
    {
        _skips.Add((NowNs, ns));
        _skippedNs += ns;
    }

    /// <summary>Runs the next event; false when there is none.</summary>
    public bool Step()
    {
        if (!_events.TryDequeue(out var action, out var due)) return false;
        LivedNs = Math.Max(LivedNs, due.AtNs);
        Steps++;
        action();
        return true;
    }

    public void RunFor(long durationNs)
    {
        var end = LivedNs + durationNs;
        while (_events.TryPeek(out _, out var due) && due.AtNs <= end) Step();
        LivedNs = Math.Max(LivedNs, end);
    }

    /// <summary>Runs until the condition holds; false if it did not within the given simulated time.</summary>
    public bool RunUntil(Func<bool> condition, long withinNs)
    {
        var end = LivedNs + withinNs;
        while (!condition())
        {
            if (!_events.TryPeek(out _, out var due) || due.AtNs > end) return condition();
            Step();
        }

        return true;
    }
}

/// <summary>One node's clock: the time since boot, which may run a little fast or slow, and a wall clock with an offset of its own.</summary>
internal sealed class SimClock(SimWorld world) : IClock
{
    private long _sinceNs;
    private long _baseNs;
    private long _driftPpm;

    public long WallOffsetMs { get; set; }

    public ulong KernelId { get; set; }

    ulong IClock.KernelId => KernelId;

    /// <summary>How much faster than the world's time it runs from now on, in millionths.</summary>
    public long DriftPpm
    {
        get => _driftPpm;
        set => (_baseNs, _sinceNs, _driftPpm) = (ElapsedNs, world.NowNs, value);
    }

    /// <summary>How far the time since boot is ahead of the world's time, apart from drift.</summary>
    public long BootOffsetNs { get; private set; }

    public long BootTimeNs => ElapsedNs + BootOffsetNs;

    public long WallMs => world.EpochMs + (ElapsedNs / 1_000_000) + WallOffsetMs;

    private long ElapsedNs => _baseNs + (world.NowNs - _sinceNs) + ((world.NowNs - _sinceNs) * _driftPpm / 1_000_000);

    /// <summary>Gives a host without a process a new run of its kernel, which has lasted for some time.</summary>
    public void Boot(long uptimeMs)
    {
        BootOffsetNs = (uptimeMs - (ElapsedNs / 1_000_000)) * 1_000_000;
        KernelId++;
    }
}

/// <summary>Runs a node's work in the world; when the node is killed, nothing of it runs any more.</summary>
internal sealed class NodeScheduler(SimWorld world) : IScheduler
{
    public bool Dead { get; private set; }

    /// <summary>While true, nothing runs; it is kept for later (SIGSTOP).</summary>
    public bool Paused { get; private set; }

    /// <summary>How much longer each item of a lane takes, in ns, by the lane's name: a slow disk for some of the work.</summary>
    public Dictionary<string, long> LaneDelays { get; } = [];

    /// <summary>How long each sync of the WAL takes, in ns.</summary>
    public long SyncDelayNs { get; set; }

    /// <summary>
    /// Returns how long a narrow disk needs for all writes so far. A sync of the WAL also waits for its share of that.
    /// </summary>
    public Func<long>? TotalWriteNs { get; set; }

    /// <summary>Is called when the power went off in the middle of something; says whether that was expected.</summary>
    public Func<bool> PowerCut { get; set; } = static () => false;

    /// <summary>Is called with an error of the disk that the node did not handle, which ends its process; says whether that was expected.</summary>
    public Func<Exception, bool> Fatal { get; set; } = static _ => false;

    private readonly List<Action> _held = [];

    /// <summary>The WAL's work item, while it waits in a slow sync.</summary>
    private SyncCoroutine? _syncing;

    /// <summary>The lanes, by name, that are blocked for now, as by a disk that does not answer.</summary>
    public Func<string, bool> IsHeld { get; set; } = _ => false;

    /// <summary>While true, no shard runs, as if the event loops hung. The heartbeats continue.</summary>
    public bool HoldsShards { get; set; }

    public void Kill()
    {
        Dead = true;
        _syncing?.Dispose();
    }

    public void Pause() => Paused = true;

    public void Continue()
    {
        Paused = false;
        foreach (var action in _held) world.At(world.NowNs, action);
        _held.Clear();
    }

    /// <summary>Is called with each work item when the node posts it, before it runs.</summary>
    public Action<IWorkItem>? Posted { get; set; }

    public void Post(IWorkItem item)
    {
        Posted?.Invoke(item);
        world.After(1_000 + world.Random.Next(4_000), () => Run(item));
    }

    public IDisposable PostAfter(long delayNs, IWorkItem item) => StartTimer(TimerLimit.Checked(delayNs), item);

    private Timer StartTimer(long delayNs, IWorkItem item)
    {
        var timer = new Timer();
        world.After(delayNs + world.Random.Next(50_000), () =>
        {
            if (!timer.Cancelled) Run(item);
        });
        return timer;
    }

    public ILane CreateLane(string name, bool inBackground) => new Lane(this, name, world);

    /// <summary>Something reaches the process from outside; one that is stopped takes it when it continues.</summary>
    public void Deliver(Action action)
    {
        if (Dead) return;
        if (Paused) _held.Add(() => Deliver(action));
        else Guarded(action);
    }

    private void Run(IWorkItem item)
    {
        if (HoldsShards && item is Core.Node.Replicas.Shard) world.After(1_000_000, () => Run(item));
        else Deliver(item.Execute);
    }

    private void Guarded(Action action)
    {
        try
        {
            action();
        }
        catch (PowerCutException)
        {
            if (!PowerCut()) throw;
        }
        catch (IOException cause) when (cause is DiskException or CorruptionException)
        {
            if (!Fatal(cause)) throw;
        }
    }

    private sealed class Timer : IDisposable
    {
        public bool Cancelled { get; private set; }

        public void Dispose() => Cancelled = true;
    }

    /// <summary>Serial: the next item starts when the one before has ended, a little later.</summary>
    private sealed class Lane(NodeScheduler owner, string name, SimWorld world) : ILane
    {
        private readonly Queue<IWorkItem> _queue = new();
        private bool _running;

        private bool IsWal => name == "wal";

        private long TotalWriteNs => owner.TotalWriteNs?.Invoke() ?? 0;

        private bool IsSyncing => IsWal && owner._syncing is not null;

        public void Post(IWorkItem item)
        {
            _queue.Enqueue(item);
            if (!_running) Schedule();
        }

        public void PostAfter(long delayNs, IWorkItem item) =>
            owner.StartTimer(delayNs, new WorkItem(() => Post(item)));

        public void Dispose()
        {
            while (IsSyncing && !owner.Dead) Resume();
            while (_queue.TryDequeue(out var item)) owner.Run(item);
        }

        private void Schedule()
        {
            _running = true;
            world.After(2_000 + world.Random.Next(150_000) + owner.LaneDelays.GetValueOrDefault(name), Next);
        }

        private void Next()
        {
            if (owner.Dead) return;
            if (owner.Paused)
            {
                owner._held.Add(Next);
                return;
            }

            if (owner.IsHeld(name))
            {
                world.After(1_000_000, Next);
                return;
            }

            var takesTime = owner.SyncDelayNs > 0 || owner.TotalWriteNs is not null;
            if (IsWal && !IsSyncing && takesTime && _queue.TryDequeue(out var slow))
                owner._syncing = new SyncCoroutine(slow.Execute);
            if (IsSyncing)
            {
                var beforeNs = TotalWriteNs;
                Resume();
                if (IsSyncing) world.After(owner.SyncDelayNs + TotalWriteNs - beforeNs, Next);
                else Schedule();
                return;
            }

            _running = false;
            if (_queue.TryDequeue(out var item)) owner.Guarded(item.Execute);
            if (_queue.Count > 0 && !_running) Schedule();
        }

        private void Resume()
        {
            var isSyncing = false;
            owner.Guarded(() => isSyncing = owner._syncing!.Resume());
            if (!isSyncing) owner._syncing = null;
        }
    }
}
