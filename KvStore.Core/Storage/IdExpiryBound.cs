namespace KvStore.Core.Storage;

/// <summary>
/// An upper bound on the expiry of the idempotency ids that a partition has outside its active memtable. An id that expires later, as most new ones do, needs
/// no lookup in frozen memtables or tables. Times are milliseconds since the Unix epoch.
/// </summary>
/// <remarks>
/// The bound covers the ids of one state of the partition, from a start or a Raft snapshot on. It is unknown until the ids of that state have been read.
/// </remarks>
internal sealed class IdExpiryBound
{
    private ulong _initialMs = ulong.MaxValue;
    private ulong _addedMs;
    private ulong _frozenMs;

    public bool IsKnown { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Whether an id may be outside the active memtable. Pin the view first, because the bound rises before a freeze replaces the view.</summary>
    public bool Covers(ulong expiryMs) => expiryMs <= Math.Max(Volatile.Read(ref _initialMs), Volatile.Read(ref _frozenMs));

    /// <summary>No unexpired id of the initial state expires later than this. Any thread.</summary>
    public void SetInitial(ulong latestMs)
    {
        Volatile.Write(ref _initialMs, latestMs);
        IsKnown = true;
    }

    /// <summary>An id has entered the active memtable. Call this within an entry, so that no freeze runs meanwhile.</summary>
    public void OnAdded(ulong expiryMs) => _addedMs = Math.Max(_addedMs, expiryMs);

    /// <summary>The active memtable is about to be frozen.</summary>
    public void OnFreezing() => Volatile.Write(ref _frozenMs, _addedMs);
}
