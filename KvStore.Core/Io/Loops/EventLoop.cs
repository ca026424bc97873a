using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Io.Loops;

/// <summary>
/// A thread that serves connections and shards. In each iteration it wakes up, does everything that is ready, and sends once. An iteration costs one wake-up,
/// and one system call per connection to send, however many requests have come.
/// </summary>
/// <remarks>
/// Nothing here may wait for a disk or another thread, because all connections and shards of the loop would wait, too. After an item has thrown, the state of
/// its owner cannot be trusted, and the process has to end.
/// </remarks>
public sealed class EventLoop : IDisposable
{
    /// <summary>The most items from other threads that one iteration runs.</summary>
    private const int MaxItems = 1024;

    /// <summary>
    /// After this long, an iteration runs what is due and sends before it continues. Otherwise the first replies would wait for the last requests.
    /// </summary>
    private const long PartNs = 2_000_000;

    [ThreadStatic]
    private static EventLoop? t_current;

    private readonly SystemClock _clock = new();
    private readonly Epoll _epoll = new();
    private readonly ConcurrentDictionary<ulong, LoopLink> _sources = new();
    private readonly ConcurrentQueue<IWorkItem> _inbox = new();
    private readonly Action<Exception> _onFatal;
    private readonly Thread _thread;

    /// <summary>Connections that have more to read.</summary>
    private readonly Queue<IWorkItem> _links = new();

    /// <summary>All else, such as shards. It runs when the connections have brought what they have.</summary>
    private List<IWorkItem> _due = [];
    private List<IWorkItem> _running = [];
    private ulong _lastNumber;
    private int _sourceCount;
    private int _isAsleep;
    private bool _isStopping;

    /// <param name="name">The name of the thread.</param>
    /// <param name="onFatal">Called when an item has thrown.</param>
    public EventLoop(string name, Action<Exception> onFatal)
    {
        _onFatal = onFatal;
        _thread = new Thread(Run) { Name = name, IsBackground = true };
        _thread.Start();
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

        // This is a full memory barrier: either this thread sees that the loop sleeps, or the loop sees the item.
        if (Interlocked.Exchange(ref _isAsleep, 0) != 0) _epoll.Wake();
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

    /// <summary>The socket is about to be closed. Any thread.</summary>
    internal void Forget(ulong number)
    {
        if (_sources.TryRemove(number, out _)) Interlocked.Decrement(ref _sourceCount);
    }

    /// <summary>Runs what has been posted, and ends the thread. Nothing may be posted after that.</summary>
    public void Dispose()
    {
        Volatile.Write(ref _isStopping, true);
        _epoll.Wake();
        if (t_current != this) _thread.Join();
        _epoll.Dispose();
    }

    private void Run()
    {
        t_current = this;
        while (!Volatile.Read(ref _isStopping) || !_inbox.IsEmpty || _due.Count > 0 || _links.Count > 0)
        {
            var events = _epoll.Wait(MaySleep());
            Volatile.Write(ref _isAsleep, 0);
            for (var taken = 0; taken < MaxItems && _inbox.TryDequeue(out var item); taken++) Take(item);
            var began = Begin();
            for (var i = 0; i < events.Count; i++)
            {
                if (!_sources.TryGetValue(events.NumberOf(i), out var source)) continue;
                Tell(source, events.IsEnding(i));
                if (_clock.BootTimeNs - began <= PartNs) continue;
                End(began);
                began = Begin();
            }

            End(began);
        }
    }

    private void Take(IWorkItem item)
    {
        if (item is LoopLink) _links.Enqueue(item);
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
