using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// The pending requests of one connection. The thread that takes one out must complete it. Ids are never used again, so a late reply to an abandoned request
/// finds nothing.
/// </summary>
internal sealed class PendingTable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, PendingRequest> _requests = [];
    private ulong _lastId;
    private bool _closed;

    private long _earliestMs = long.MaxValue;

    public int Count => _requests.Count;

    /// <summary>How many of the requests are polls.</summary>
    public int Polls { get; private set; }

    /// <summary>No deadline is earlier than this. It may be that of a request which has left.</summary>
    public long EarliestMs
    {
        get
        {
            lock (_gate) return _earliestMs;
        }
    }

    /// <summary>Gives the request its id. Returns false if the table is closed.</summary>
    public bool TryAdd(PendingRequest request)
    {
        lock (_gate)
        {
            if (_closed) return false;
            request.Id = ++_lastId;
            _requests.Add(request.Id, request);
            _earliestMs = Math.Min(_earliestMs, request.Deadline.TickMs);
            if (request.IsPoll) Polls++;
            return true;
        }
    }

    /// <summary>Takes the request with this id. Returns null if there is none, or if it does not expect a frame of this type.</summary>
    public PendingRequest? Take(ulong id, FrameType type = FrameType.Error)
    {
        lock (_gate)
        {
            if (!_requests.TryGetValue(id, out var request) || !request.Expects(type)) return null;
            Remove(request);
            return request;
        }
    }

    /// <summary>Takes the requests whose deadline has passed.</summary>
    public PendingRequest[] TakeExpired(long nowMs) => Volatile.Read(ref _earliestMs) > nowMs ? [] : TakeAll(nowMs, orRepeatable: false);

    /// <summary>Takes the requests that may be sent to another node.</summary>
    public PendingRequest[] TakeRepeatable() => TakeAll(long.MinValue, orRepeatable: true);

    /// <summary>Refuses further requests, and takes all pending ones.</summary>
    public PendingRequest[] Close()
    {
        lock (_gate) _closed = true;
        return TakeAll(long.MaxValue, orRepeatable: true);
    }

    private PendingRequest[] TakeAll(long dueMs, bool orRepeatable)
    {
        lock (_gate)
        {
            PendingRequest[] taken = [.. _requests.Values.Where(request => request.Deadline.TickMs <= dueMs || (orRepeatable && request.IsRepeatable))];
            foreach (var request in taken) Remove(request);
            _earliestMs = _requests.Count == 0 ? long.MaxValue : _requests.Values.Min(request => request.Deadline.TickMs);
            return taken;
        }
    }

    private void Remove(PendingRequest request)
    {
        _requests.Remove(request.Id);
        if (request.IsPoll) Polls--;
    }
}
