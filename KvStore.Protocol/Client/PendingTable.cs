using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// The pending requests of one connection. The thread that takes one out must complete it. A request id holds the slot in its low bits and a sequence number
/// above, so that a late reply to an abandoned request finds nothing.
/// </summary>
internal sealed class PendingTable
{
    private const int SlotBits = 10;
    public const int Capacity = 1 << SlotBits;

    private readonly Lock _gate = new();
    private readonly PendingRequest?[] _slots = new PendingRequest?[Capacity];
    private readonly ushort[] _free = new ushort[Capacity];
    private int _freeCount = Capacity;
    private ulong _sequence;
    private bool _closed;

    public PendingTable()
    {
        for (var i = 0; i < Capacity; i++) _free[i] = (ushort)(Capacity - 1 - i);
    }

    public int Count => Capacity - Volatile.Read(ref _freeCount);

    /// <summary>Gives the request its id. Returns false if the table is closed. The caller has made sure that a slot is free.</summary>
    public bool TryAdd(PendingRequest request)
    {
        lock (_gate)
        {
            if (_closed) return false;
            var slot = _free[--_freeCount];
            request.Id = (++_sequence << SlotBits) | slot;
            _slots[slot] = request;
            return true;
        }
    }

    /// <summary>Takes the request with this id. Returns null if there is none, or if it does not expect a frame of this type.</summary>
    public PendingRequest? Take(ulong id, FrameType type = FrameType.Error)
    {
        lock (_gate)
        {
            var slot = (int)(id & (Capacity - 1));
            var request = _slots[slot];
            if (request is null || request.Id != id || !request.Expects(type)) return null;
            Free(slot);
            return request;
        }
    }

    /// <summary>Takes a request whose deadline has passed, or returns null.</summary>
    public PendingRequest? TakeExpired(long nowMs)
    {
        lock (_gate)
        {
            if (_freeCount == Capacity) return null;
            for (var slot = 0; slot < Capacity; slot++)
            {
                if (_slots[slot] is not { } request || request.Deadline.TickMs > nowMs) continue;
                Free(slot);
                return request;
            }

            return null;
        }
    }

    /// <summary>Takes a request that may be sent to another node, or returns null.</summary>
    public PendingRequest? TakeRepeatable()
    {
        lock (_gate)
        {
            var slot = Array.FindIndex(_slots, pending => pending is { IsRepeatable: true });
            if (slot < 0) return null;
            var request = _slots[slot];
            Free(slot);
            return request;
        }
    }

    /// <summary>Refuses further requests, and takes all pending ones.</summary>
    public List<PendingRequest> Close()
    {
        lock (_gate)
        {
            _closed = true;
            var all = new List<PendingRequest>(Capacity - _freeCount);
            for (var slot = 0; slot < Capacity; slot++)
            {
                if (_slots[slot] is not { } request) continue;
                all.Add(request);
                Free(slot);
            }

            return all;
        }
    }

    private void Free(int slot)
    {
        _slots[slot] = null;
        _free[_freeCount++] = (ushort)slot;
    }
}
