using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>Requests that wait for a primary, or for what it does not have yet. Any thread.</summary>
internal sealed class ParkedRequests
{
    private const int Most = 16_384;

    private readonly FairShares _places = new(Most);
    private readonly Lock _gate = new();
    private readonly List<RoutedRequest> _parked = [];
    private bool _isClosed;

    /// <summary>False if there are too many, or if it is closed.</summary>
    public bool TryAdd(RoutedRequest request)
    {
        lock (_gate)
        {
            if (_isClosed || !_places.TryTake(request.Client.Host, 1)) return false;
            _parked.Add(request);
            return true;
        }
    }

    /// <summary>Those that are to be tried again now (ns since boot). All, if it is closed.</summary>
    public List<RoutedRequest> TakeDue(long nowNs) => Take(request => _isClosed || request.DueNs <= nowNs);

    /// <summary>In the order in which they came.</summary>
    public List<RoutedRequest> TakeOf(PartitionId partition) => Take(request => request.Partition == partition);

    /// <summary>Takes no more; what is there is still to be taken.</summary>
    public void Close()
    {
        lock (_gate) _isClosed = true;
    }

    private List<RoutedRequest> Take(Predicate<RoutedRequest> isWanted)
    {
        lock (_gate)
        {
            if (!_parked.Exists(isWanted)) return [];
            var taken = _parked.FindAll(isWanted);
            _parked.RemoveAll(isWanted);
            foreach (var request in taken) _places.Return(request.Client.Host, 1);
            return taken;
        }
    }
}
