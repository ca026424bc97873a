using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>Requests that wait for a leader, or for a revision that it has not reached. Any thread.</summary>
internal sealed class ParkedRequests
{
    private const int Most = 16_384;

    private readonly FairShares _places = new(Most);
    private readonly Lock _gate = new();
    private readonly List<RoutedRequest> _parked = [];
    private bool _isClosed;

    /// <summary>Returns false if the list is full or closed.</summary>
    public bool TryAdd(RoutedRequest request)
    {
        lock (_gate)
        {
            if (_isClosed || !_places.TryTake(request.Client.Host, 1)) return false;
            _parked.Add(request);
            return true;
        }
    }

    /// <summary>Takes the requests that are due for a retry (ns since boot), or all if the list is closed.</summary>
    public List<RoutedRequest> TakeDue(long nowNs) => Take(request => _isClosed || request.DueNs <= nowNs);

    /// <summary>Takes the requests of a partition, in order of arrival.</summary>
    public List<RoutedRequest> TakeOf(PartitionId partition) => Take(request => request.Partition == partition);

    /// <summary>Refuses further requests. The parked ones can still be taken.</summary>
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
