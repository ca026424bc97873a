using KvStore.Core.Io;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Reads for clients that may wait for the disk or take long, on a few separate threads. Clients take turns (<see cref="FairQueue"/>), so one read may not
/// take longer than the others can wait.
/// </summary>
internal sealed class ClientReads : IDisposable
{
    /// <summary>Of all reads that wait.</summary>
    private const long MaxWaitingBytes = 64L << 20;

    /// <summary>What a read takes beside its request. So at most 32,768 of one host wait.</summary>
    private const int Overhead = 2 << 10;

    private readonly Reader[] _readers;
    private readonly Lock _gate = new();
    private readonly Queue<Reader> _idle;
    private readonly FairQueue _waiting = new();
    private readonly FairShares _capacity = new(MaxWaitingBytes);
    private bool _isClosed;

    /// <param name="scheduler">Creates the threads.</param>
    /// <param name="name">Of the lanes.</param>
    /// <param name="lanes">How many reads run at the same time.</param>
    public ClientReads(IScheduler scheduler, string name, int lanes)
    {
        _readers = [.. Enumerable.Range(0, lanes).Select(i => new Reader(this, scheduler.CreateLane($"{name}-{i}")))];
        _idle = new Queue<Reader>(_readers);
    }

    /// <summary>Runs a read, which must not throw. False if too much waits already, or the node stops.</summary>
    /// <param name="client">Who waits for it.</param>
    /// <param name="bytes">The size of the request.</param>
    /// <param name="read">It.</param>
    /// <param name="deadlineNs">If it begins after this time (ns since boot), it does nothing but end its request (<see cref="EndLate"/>).</param>
    public bool TryPost(in ClientAddress client, int bytes, Action read, long deadlineNs = long.MaxValue)
    {
        bytes += Overhead;
        var host = client.Host;
        if (!_capacity.TryTake(host, bytes)) return false;
        lock (_gate)
        {
            if (!_isClosed)
            {
                _waiting.Add(Run, deadlineNs, host, client.Port);
                if (_idle.TryDequeue(out var reader)) reader.Wake();
                return true;
            }
        }

        _capacity.Return(host, bytes);
        return false;

        void Run()
        {
            _capacity.Return(host, bytes);
            read();
        }
    }

    /// <summary>
    /// Ends the requests whose deadline has passed, on this thread, because all others may hang in a read. Otherwise they would pile up, and their connections
    /// would take no more requests, not even those that need no disk.
    /// </summary>
    public void EndLate(long nowNs)
    {
        var late = new List<Action>();
        lock (_gate) _waiting.TakeLate(nowNs, late);
        foreach (var read in late) read();
    }

    /// <summary>Reads that wait still run: the last ones here, because the lanes are closed.</summary>
    public void Dispose()
    {
        lock (_gate) _isClosed = true;
        foreach (var reader in _readers) reader.Dispose();
        while (TakeNext() is { } read) read();
    }

    private Action? TakeNext()
    {
        lock (_gate) return _waiting.IsEmpty ? null : _waiting.Take();
    }

    /// <summary>A reader has time. It fetches its next read itself, so a read that hangs holds up none that another thread could run.</summary>
    private void OnFree(Reader reader)
    {
        lock (_gate)
        {
            if (_waiting.IsEmpty || _isClosed) _idle.Enqueue(reader);
            else reader.Wake();
        }
    }

    /// <summary>One thread. It has one item at a time: to run the read whose turn it is.</summary>
    private sealed class Reader(ClientReads owner, ILane lane) : IWorkItem, IDisposable
    {
        public void Wake() => lane.Post(this);

        public void Execute()
        {
            owner.TakeNext()?.Invoke();
            owner.OnFree(this);
        }

        public void Dispose() => lane.Dispose();
    }
}
