using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Watches.Replicas;

/// <summary>Orders the waiters for one lock by their first poll. The lock of its feed guards it.</summary>
/// <remarks>
/// A wait outlasts many polls, and over HTTP many watches, so a waiter has a place that outlasts them too. A place only
/// orders the polls that are held. An absent waiter blocks no other, because it may be dead.
/// </remarks>
/// <param name="held">The polls that the feed holds, by watcher.</param>
internal sealed class LockQueue(Dictionary<ulong, IHeldPoll> held, FairShares memory)
{
    private const int PlaceBytes = 120;
    private const long SweepEveryNs = NodeServices.SecondNs;

    /// <summary>How long a place is kept without a poll.</summary>
    private const long KeptNs = 5 * NodeServices.SecondNs;

    private readonly Dictionary<ulong, Place> _places = [];
    private long _sweepAtNs;

    /// <summary>Dates a poll back to its waiter's first. Without memory for a place, it goes to the back.</summary>
    public void Join(IHeldPoll poll)
    {
        if (!_places.TryGetValue(poll.Request.Place, out var place))
        {
            if (!memory.TryTake(poll.Host, PlaceBytes)) return;
            _places[poll.Request.Place] = place = new Place(poll.Host) { SinceNs = poll.StartedNs };
        }

        // A woken waiter that has lost a race continues its watch. One that begins a new watch has had the lock.
        if (place.WasWoken && poll.Request.Positions[0].Feed == 0) place.SinceNs = poll.StartedNs;
        (place.WasWoken, place.SeenNs) = (false, poll.StartedNs);
        poll.StartedNs = place.SinceNs;
    }

    /// <summary>Returns the held poll of the earliest waiter, or null.</summary>
    public IHeldPoll? First()
    {
        IHeldPoll? first = null;
        foreach (var poll in held.Values)
        {
            var isEarlier = first is null || poll.StartedNs < first.StartedNs;
            if (isEarlier && poll.Request.IsQueued && poll.IsOpen) first = poll;
        }

        return first;
    }

    /// <summary>Notes that a release has given this waiter its turn.</summary>
    public void OnWoken(IHeldPoll poll) => _places.GetValueOrDefault(poll.Request.Place)?.WasWoken = true;

    /// <summary>Frees the places of waiters that have left. Call it about once a second, or more often.</summary>
    public void Sweep(long nowNs)
    {
        if (nowNs < _sweepAtNs) return;
        _sweepAtNs = nowNs + SweepEveryNs;
        foreach (var poll in held.Values) _places.GetValueOrDefault(poll.Request.Place)?.SeenNs = nowNs;
        ForgetBefore(nowNs - KeptNs);
    }

    public void Clear() => ForgetBefore(long.MaxValue);

    private void ForgetBefore(long seenNs)
    {
        foreach (var (id, place) in _places)
            if (place.SeenNs < seenNs && _places.Remove(id)) memory.Return(place.Host, PlaceBytes);
        if (_places.Count < _places.Capacity / 4) _places.TrimExcess();
    }

    /// <param name="host">The client host that is charged for it.</param>
    private sealed class Place(ulong host)
    {
        public ulong Host => host;

        public long SinceNs { get; set; }

        public long SeenNs { get; set; }

        /// <summary>Whether a release has ended the waiter's last poll.</summary>
        public bool WasWoken { get; set; }
    }
}
