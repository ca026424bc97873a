using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The accepted connections that wait, unread, because their host has too many handshakes. Each costs only a descriptor. It is not thread-safe.
/// </summary>
internal sealed class HandshakeQueue
{
    public const int Max = 2_048;

    public const long TimeoutMs = 2 * Limits.HandshakeTimeoutMs;

    private readonly Dictionary<ulong, LinkedList<(TaskCompletionSource<bool> Turn, long SinceMs)>> _hosts = [];

    /// <summary>The hosts of which a connection has begun since the last <see cref="TakeStalled"/>.</summary>
    private readonly HashSet<ulong> _advanced = [];

    public int Count { get; private set; }

    public bool Has(ulong host) => _hosts.ContainsKey(host);

    /// <summary>The result is true when the connection may begin, and false if the caller must close it.</summary>
    public Task<bool> Enter(ulong host, long nowMs)
    {
        var turn = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (_hosts.TryAdd(host, [])) _advanced.Add(host);
        _hosts[host].AddLast((turn, nowMs));
        Count++;
        return turn.Task;
    }

    /// <summary>Lets the oldest connections of a host begin.</summary>
    public void Release(ulong host, int count)
    {
        for (; count > 0 && Has(host); count--)
        {
            _advanced.Add(host);
            Remove(host, _hosts[host].First!, mayBegin: true);
        }
    }

    /// <summary>Refuses the newest connections of the hosts with the most, until at most so many wait.</summary>
    public void Trim(long max)
    {
        while (Count > Math.Max(0, max))
        {
            var (host, own) = _hosts.MaxBy(other => other.Value.Count);
            Remove(host, own.Last!, mayBegin: false);
        }
    }

    /// <summary>Refuses the connections that have waited too long. Returns the hosts that have not advanced since the last call.</summary>
    public List<ulong> TakeStalled(long nowMs)
    {
        foreach (var (host, own) in _hosts.ToList())
            while (own.First is { } oldest && nowMs - oldest.Value.SinceMs > TimeoutMs) Remove(host, oldest, mayBegin: false);
        var stalled = _hosts.Keys.Except(_advanced).ToList();
        _advanced.Clear();
        return stalled;
    }

    private void Remove(ulong host, LinkedListNode<(TaskCompletionSource<bool> Turn, long SinceMs)> waiter, bool mayBegin)
    {
        _hosts[host].Remove(waiter);
        if (_hosts[host].Count == 0) _hosts.Remove(host);
        Count--;
        waiter.Value.Turn.SetResult(mayBegin);
    }
}
