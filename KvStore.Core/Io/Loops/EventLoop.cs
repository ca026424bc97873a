using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// Serves connections and shards, on one thread at a time. In each iteration it wakes up, does everything that is ready, and sends once. An iteration costs one
/// wake-up, and one system call per connection to send, however many requests have come.
/// </summary>
/// <remarks>
/// Nothing here may wait for a disk or another thread, because all connections and shards of the loop would wait, too. A thread leaves the loop before it
/// waits (<see cref="TryRunBlocking"/>). After an item has thrown, the state of its owner cannot be trusted, and the process has to end.
/// </remarks>
internal sealed class EventLoop : IDisposable
{
    /// <summary>The most items from other threads that one iteration runs.</summary>
    private const int MaxItems = 1024;

    /// <summary>
    /// After this long, an iteration runs what is due and sends before it continues. Otherwise the first replies would wait for the last requests.
    /// </summary>
    private const long PartNs = 2_000_000;

    /// <summary>Under a flood, an iteration can outlast the election timeout. It reads the urgent links at this interval.</summary>
    private const long UrgentIntervalNs = 50_000_000;

    private const ulong TimerNumber = ulong.MaxValue;

    /// <summary>The loop that this thread owns.</summary>
    [ThreadStatic]
    private static EventLoop? t_current;

    /// <summary>The loop that this thread has left to run a blocking item.</summary>
    [ThreadStatic]
    private static EventLoop? t_left;

    private readonly SystemClock _clock = new();
    private readonly Epoll _epoll = new();
    private readonly ConcurrentDictionary<ulong, LoopLink> _sources = new();
    private readonly ConcurrentDictionary<ulong, LoopLink> _urgent = new();
    private readonly ConcurrentQueue<IWorkItem> _inbox = new();
    private readonly Action<Exception> _onFatal;
    private readonly LoopTimers _timers = new();
    private readonly LoopOwnership _ownership;
    private readonly Thread[] _threads;

    /// <summary>Connections that have more to read.</summary>
    private readonly Queue<IWorkItem> _links = new();

    /// <summary>All else, such as shards and links with priority. It runs when the connections have brought what they have.</summary>
    private List<IWorkItem> _due = [];
    private List<IWorkItem> _running = [];
    private ulong _lastNumber;
    private int _sourceCount;
    private int _isAsleep;
    private bool _isStopping;

    /// <summary>The blocking item that runs after this iteration.</summary>
    private IWorkItem? _blocking;

    /// <summary>Whether a blocking item waits or runs. There is at most one, so that one thread is always left for the loop.</summary>
    private bool _hasBlocking;

    /// <summary>The two threads and the creator. The last one to finish closes the descriptors.</summary>
    private int _users = 3;

    /// <param name="name">The name of the threads.</param>
    /// <param name="onFatal">Called when an item has thrown.</param>
    public EventLoop(string name, Action<Exception> onFatal)
    {
        _onFatal = onFatal;
        _ownership = new LoopOwnership(_epoll);
        _epoll.Add(_timers.Descriptor, TimerNumber);
        _threads = [new Thread(Run) { Name = name, IsBackground = true }, new Thread(RunAsSpare) { Name = name, IsBackground = true }];
        foreach (var thread in _threads) thread.Start();
    }

    /// <summary>The number of registered sockets.</summary>
    public int Sources => Volatile.Read(ref _sourceCount);

    /// <summary>
    /// Runs an item, which must not block, at the end of an iteration. If the loop itself posts it while an iteration ends, it runs in the next one.
    /// </summary>
    public void Post(IWorkItem item)
    {
        if (t_current == this)
        {
            Take(item);
            return;
        }

        _inbox.Enqueue(item);

        // A thread that has left the loop is about to resume or wake it.
        if (t_left != this) WakeIfAsleep();
    }

    /// <summary>Runs an item on the calling loop after a delay, unless the result is disposed before. Null if the caller is not on a loop.</summary>
    public static IDisposable? TryPostAfter(long delayNs, IWorkItem item) =>
        t_current is { } loop ? loop._timers.Add(loop._clock.BootTimeNs + delayNs, item) : null;

    /// <summary>
    /// Lets the calling thread leave its loop after this iteration, and run an item that may block. If the loop gets an event meanwhile, its spare thread takes
    /// over. If not, no thread is woken. What the item posts to the loop may wait until the item ends.
    /// </summary>
    /// <returns>False if the caller is not on a loop, or if the loop has such an item already.</returns>
    public static bool TryRunBlocking(IWorkItem item)
    {
        if (t_current is not { } loop || Volatile.Read(ref loop._hasBlocking)) return false;
        (loop._blocking, loop._hasBlocking) = (item, true);
        return true;
    }

    /// <summary>Registers a socket. Any thread.</summary>
    /// <returns>For <see cref="Forget"/>.</returns>
    /// <exception cref="IOException">The kernel's limit of epoll registrations for this user is reached.</exception>
    internal ulong Register(SafeHandle socket, LoopLink source)
    {
        var number = Interlocked.Increment(ref _lastNumber);
        _sources[number] = source;
        Interlocked.Increment(ref _sourceCount);
        try
        {
            _epoll.Add(socket, number);
        }
        catch
        {
            Forget(number);
            throw;
        }

        return number;
    }

    /// <summary>Reads a registered socket between the parts of a long iteration, too. Any thread.</summary>
    internal void MarkUrgent(ulong number)
    {
        if (_sources.TryGetValue(number, out var source)) _urgent[number] = source;

        // Another thread may have closed it meanwhile.
        if (!_sources.ContainsKey(number)) _urgent.TryRemove(number, out _);
    }

    /// <summary>The socket is about to be closed. Any thread.</summary>
    internal void Forget(ulong number)
    {
        if (_sources.TryRemove(number, out _)) Interlocked.Decrement(ref _sourceCount);
        _urgent.TryRemove(number, out _);
    }

    /// <summary>Runs what has been posted, and ends the threads. Nothing may be posted after that.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isStopping, true)) return;
        _epoll.Wake();
        if (!_threads.Contains(Thread.CurrentThread))
            foreach (var thread in _threads) thread.Join();
        CloseIfUnused();
    }

    private void RunAsSpare()
    {
        _ownership.Acquire();
        Run();
    }

    private void Run()
    {
        t_current = this;
        while (!Volatile.Read(ref _isStopping) || !_inbox.IsEmpty || _due.Count > 0 || _links.Count > 0)
        {
            _timers.Arm(_clock);
            var events = _epoll.Wait(MaySleep());
            Volatile.Write(ref _isAsleep, 0);
            for (var taken = 0; taken < MaxItems && _inbox.TryDequeue(out var item); taken++) Take(item);
            var began = Begin();
            var urgentReadNs = began;
            for (var i = 0; i < events.Count; i++)
            {
                if (events.NumberOf(i) == TimerNumber) _timers.OnExpired(_clock.BootTimeNs, _due);
                if (!_sources.TryGetValue(events.NumberOf(i), out var source)) continue;
                Tell(source, events.IsEnding(i));
                if (_clock.BootTimeNs - began <= PartNs) continue;
                End(began);
                began = Begin();
                if (began - urgentReadNs < UrgentIntervalNs) continue;
                urgentReadNs = began;
                foreach (var (_, urgent) in _urgent) Tell(urgent, isEnding: false);
            }

            End(began);
            if (_blocking is { } blocking) RunBlocking(blocking);
        }

        // The spare thread must see the stop, too.
        _ownership.Release();
        _epoll.Wake();
        CloseIfUnused();
    }

    /// <summary>Leaves the loop, runs the item, and returns when this thread owns the loop again.</summary>
    private void RunBlocking(IWorkItem item)
    {
        _blocking = null;
        _timers.Arm(_clock);
        if (!MaySleep()) _epoll.Wake();
        (t_current, t_left) = (null, this);
        _ownership.Release();
        Execute(item);
        Volatile.Write(ref _hasBlocking, false);
        if (!_ownership.TryAcquire())
        {
            WakeIfAsleep();
            _ownership.Acquire();
        }

        (t_current, t_left) = (this, null);
    }

    /// <summary>This is a full memory barrier: either this thread sees that the loop sleeps, or the loop sees what this thread has posted.</summary>
    private void WakeIfAsleep()
    {
        if (Interlocked.Exchange(ref _isAsleep, 0) != 0) _epoll.Wake();
    }

    private void CloseIfUnused()
    {
        if (Interlocked.Decrement(ref _users) > 0) return;
        _ownership.Dispose();
        _timers.Dispose();
        _epoll.Dispose();
    }

    private void Take(IWorkItem item)
    {
        if (item is LoopLink { HasPriority: false }) _links.Enqueue(item);
        else _due.Add(item);
    }

    private long Begin()
    {
        FlushScope.Enter();
        return _clock.BootTimeNs;
    }

    private void End(long began)
    {
        for (var left = _links.Count; left > 0; left--)
        {
            Execute(_links.Dequeue());
            if (_clock.BootTimeNs - began > PartNs) break;
        }

        RunDue();
        FlushScope.Leave();
    }

    /// <summary>The loop first announces that it sleeps, and then checks whether something was posted: see <see cref="Post"/>.</summary>
    private bool MaySleep()
    {
        if (_due.Count > 0 || _links.Count > 0 || Volatile.Read(ref _isStopping)) return false;
        Interlocked.Exchange(ref _isAsleep, 1);
        return _inbox.IsEmpty;
    }

    /// <summary>What these items post themselves runs in the next iteration, so that every iteration ends.</summary>
    private void RunDue()
    {
        (_running, _due) = (_due, _running);
        foreach (var item in _running) Execute(item);
        _running.Clear();
    }

    private void Tell(LoopLink source, bool isEnding)
    {
        try
        {
            source.OnReady(isEnding);
        }
        catch (Exception e)
        {
            _onFatal(e);
        }
    }

    private void Execute(IWorkItem item)
    {
        try
        {
            item.Execute();
        }
        catch (Exception e)
        {
            _onFatal(e);
        }
    }
}
