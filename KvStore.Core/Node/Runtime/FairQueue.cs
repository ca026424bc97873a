namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Work that waits, mostly reads, as a tree: hosts take turns, and the connections of one host share its turns. So a client that asks for much delays
/// itself, and others only by one read. One thread at a time.
/// </summary>
public sealed class FairQueue
{
    private readonly Queue<(Action Run, long DeadlineNs)> _own = new();
    private readonly Dictionary<ulong, FairQueue> _parts = [];
    private readonly Queue<ulong> _next = new();

    public bool IsEmpty => _own.Count + _next.Count == 0;

    /// <param name="read">Waits from now on.</param>
    /// <param name="deadlineNs">When it is late (ns since boot). <see cref="long.MaxValue"/>: never.</param>
    /// <param name="path">Whose it is: the host, then the connection.</param>
    public void Add(Action read, long deadlineNs, params ReadOnlySpan<ulong> path)
    {
        if (path.IsEmpty)
        {
            _own.Enqueue((read, deadlineNs));
            return;
        }

        if (!_parts.TryGetValue(path[0], out var part))
        {
            _parts.Add(path[0], part = new FairQueue());
            _next.Enqueue(path[0]);
        }

        part.Add(read, deadlineNs, path[1..]);
    }

    /// <summary>Takes the next one. There must be one.</summary>
    public Action Take()
    {
        if (!_next.TryDequeue(out var name)) return _own.Dequeue().Run;
        var read = _parts[name].Take();
        PutBack(name);
        return read;
    }

    /// <summary>Takes those that are late. The others keep their order.</summary>
    public void TakeLate(long nowNs, List<Action> late)
    {
        for (var left = _own.Count; left > 0; left--)
        {
            var read = _own.Dequeue();
            if (read.DeadlineNs <= nowNs) late.Add(read.Run);
            else _own.Enqueue(read);
        }

        for (var left = _next.Count; left > 0; left--)
        {
            var name = _next.Dequeue();
            _parts[name].TakeLate(nowNs, late);
            PutBack(name);
        }
    }

    /// <summary>A part has had its turn, and waits for the next one if anything is left in it.</summary>
    private void PutBack(ulong name)
    {
        if (_parts[name].IsEmpty) _parts.Remove(name);
        else _next.Enqueue(name);
    }
}
