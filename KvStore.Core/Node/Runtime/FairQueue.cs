namespace KvStore.Core.Node.Runtime;

/// <summary>
/// A hierarchical round-robin queue: it alternates between hosts, and within a host between connections. So a client that queues much work delays itself, and
/// delays others by only one item. Only one thread may use it at a time.
/// </summary>
internal sealed class FairQueue
{
    private readonly Queue<(Action Run, long DeadlineNs)> _own = new();
    private readonly Dictionary<ulong, FairQueue> _children = [];
    private readonly Queue<ulong> _next = new();

    public bool IsEmpty => _own.Count + _next.Count == 0;

    /// <param name="deadlineNs">The time (ns since boot) at which the work is late, or <see cref="long.MaxValue"/> for never.</param>
    /// <param name="path">The owner of the work, such as a host and then a connection.</param>
    public void Add(Action work, long deadlineNs, params ReadOnlySpan<ulong> path)
    {
        if (path.IsEmpty)
        {
            _own.Enqueue((work, deadlineNs));
            return;
        }

        if (!_children.TryGetValue(path[0], out var child))
        {
            _children.Add(path[0], child = new FairQueue());
            _next.Enqueue(path[0]);
        }

        child.Add(work, deadlineNs, path[1..]);
    }

    /// <summary>Removes the next item. The queue must not be empty.</summary>
    public Action Take()
    {
        if (!_next.TryDequeue(out var key)) return _own.Dequeue().Run;
        var work = _children[key].Take();
        Requeue(key);
        return work;
    }

    /// <summary>Removes the items whose deadline has passed. The others keep their order.</summary>
    public void TakeLate(long nowNs, List<Action> late)
    {
        for (var left = _own.Count; left > 0; left--)
        {
            var work = _own.Dequeue();
            if (work.DeadlineNs <= nowNs) late.Add(work.Run);
            else _own.Enqueue(work);
        }

        for (var left = _next.Count; left > 0; left--)
        {
            var key = _next.Dequeue();
            _children[key].TakeLate(nowNs, late);
            Requeue(key);
        }
    }

    /// <summary>Moves a child to the back of the round, or drops it if it is empty.</summary>
    private void Requeue(ulong key)
    {
        if (_children[key].IsEmpty) _children.Remove(key);
        else _next.Enqueue(key);
    }
}
