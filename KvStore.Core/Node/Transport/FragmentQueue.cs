using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// The frames that go to one peer in fragments, one after the other: those that wait, and those in flight. The node's own frames and those of clients are
/// queued fairly, and so are the clients among themselves. The caller holds a lock.
/// </summary>
/// <param name="firstNumber">Greater than the numbers of earlier starts.</param>
/// <param name="maxBytes">The limit for the clients' frames, which their hosts share. The node's own frames may take as much again.</param>
internal sealed class FragmentQueue(ulong firstNumber, long maxBytes)
{
    public const long MaxBytes = 64L << 20;

    /// <summary>Fewer requests of a host are no backlog, however long they take on a narrow link.</summary>
    private const int MinBacklog = 16;

    private const ulong Own = 0;
    private const ulong Clients = 1;

    private readonly FairQueue _waiting = new();
    private readonly FairShares _capacity = new(maxBytes);
    private readonly Queue<FragmentedFrame> _begun = new();

    /// <summary>The type and request id of every frame in the queue.</summary>
    private readonly HashSet<(PeerFrame Type, ulong RequestId)> _names = [];

    /// <summary>For each host, when its waiting requests arrived (ns since boot).</summary>
    private readonly Dictionary<ulong, LinkedList<long>> _arrivals = [];
    private StandingQueue _standing;
    private FragmentedFrame? _newest;
    private ulong _nextNumber = firstNumber;
    private long _ownBytes;

    public bool IsEmpty => _names.Count == 0;

    /// <summary>The bytes that were sent and not acknowledged.</summary>
    public int BytesInFlight { get; private set; }

    /// <summary>When the peer last acknowledged a fragment, or the first frame was sent (ns since boot).</summary>
    public long LastProgressNs { get; set; }

    public bool Holds(PeerFrame type, ulong requestId) => _names.Contains((type, requestId));

    public long CapacityFor(in ClientAddress client) => _capacity.CapacityOf(client.Host);

    /// <summary>Returns false if the queue is full.</summary>
    public bool TryAdd(FragmentedFrame frame, long nowNs)
    {
        if (frame.Client is { } client)
        {
            if (!_capacity.TryTake(client.Host, frame.Length)) return false;
            var begin = frame.Name.Type == PeerFrame.Forward ? Track(frame, client.Host, nowNs) : () => Begin(frame);
            _waiting.Add(begin, long.MaxValue, Clients, client.Host, client.Port);
        }
        else
        {
            // A refused entry waits for its retransmission, so the next one must fit behind the one in flight.
            if (_ownBytes + frame.Length > Math.Max(maxBytes, 2L * Limits.FrameBytes)) return false;
            _ownBytes += frame.Length;
            _waiting.Add(() => Begin(frame), long.MaxValue, Own);
        }

        _names.Add(frame.Name);
        return true;
    }

    /// <summary>The frame that the next fragment belongs to. Null if all are sent.</summary>
    public FragmentedFrame? Next()
    {
        if (_newest is { IsSent: false }) return _newest;
        if (_begun.Count == _names.Count) return null;
        _waiting.Take()();
        return _newest;
    }

    /// <summary>Records that more bytes of a frame were sent.</summary>
    public void OnSent(FragmentedFrame frame, int bytes)
    {
        frame.Sent += bytes;
        BytesInFlight += bytes;
    }

    /// <summary>Records that the peer has the first bytes of a frame. Returns false if the acknowledgement is stale.</summary>
    public bool OnArrived(ulong number, uint received)
    {
        if (!_begun.TryPeek(out var frame) || frame.Number != number || received <= frame.Received || received > frame.Sent) return false;
        BytesInFlight -= (int)received - frame.Received;
        frame.Received = (int)received;
        if (frame.Received == frame.Length) End(_begun.Dequeue());
        return true;
    }

    /// <summary>Empties the queue.</summary>
    /// <returns>The frames that were in it.</returns>
    public List<(PeerFrame Type, ulong RequestId)> LoseAll()
    {
        while (_begun.Count < _names.Count) _waiting.Take()();
        List<(PeerFrame, ulong)> lost = [.. _begun.Select(frame => frame.Name)];
        while (_begun.TryDequeue(out var frame)) End(frame);
        BytesInFlight = 0;
        return lost;
    }

    public bool IsBacklogged(ulong host, long nowNs) =>
        _arrivals.GetValueOrDefault(host) is { Count: >= MinBacklog, First.Value: var oldestNs }
        && _standing.TryShed(nowNs - oldestNs, StandingQueue.TargetNs(baseWriteNs: 0), nowNs);

    /// <summary>Counts a request as waiting, and returns the action that begins it.</summary>
    private Action Track(FragmentedFrame frame, ulong host, long nowNs)
    {
        if (!_arrivals.TryGetValue(host, out var arrivals)) _arrivals.Add(host, arrivals = new LinkedList<long>());
        var arrival = arrivals.AddLast(nowNs);
        return () =>
        {
            arrivals.Remove(arrival);
            if (arrivals.Count == 0) _arrivals.Remove(host);
            if (_arrivals.Count == 0) _standing.OnDrained();
            Begin(frame);
        };
    }

    private void Begin(FragmentedFrame frame)
    {
        frame.Number = _nextNumber++;
        _begun.Enqueue(frame);
        _newest = frame;
    }

    private void End(FragmentedFrame frame)
    {
        _names.Remove(frame.Name);
        if (frame.Client is { } client) _capacity.Return(client.Host, frame.Length);
        else _ownBytes -= frame.Length;
        if (frame == _newest) _newest = null;
        frame.Release();
    }
}
