namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// Limits the writes that a shard has logged and not applied, as a congestion window does. It holds about what the
/// shard has completed within the last target wait. By Little's law, a write then spends that long in the log. While
/// writes complete sooner, the window doubles with each commit. Only the shard uses this.
/// </summary>
internal sealed class LogWindow
{
    /// <summary>All primaries share each disk, and one of a few MB/s must write all their windows in time.</summary>
    public const long MinCost = 128 << 10;

    /// <summary>One batch of the WAL. A smaller burst needs only one sync.</summary>
    private const long InitialCost = 1 << 20;

    /// <summary>Writes up to this cost have a reserve of <see cref="MinCost"/>, so large values cannot block them.</summary>
    public const long SmallCost = 16 << 10;

    private double _completed;
    private long _floor = InitialCost;
    private long _updatedNs;
    private long _small;
    private bool _isProbing;

    /// <summary>The <see cref="QueuedWrite.Cost"/> of all writes in the window.</summary>
    public long Cost { get; private set; }

    public long Limit => _floor + (long)_completed;

    /// <summary>Whether another write may enter, however large.</summary>
    public bool HasRoom => Cost < Limit && !_isProbing;

    /// <summary>The longest recent wait in the log. The short waits of small writes must not hide it.</summary>
    public long WaitNs { get; private set; }

    public bool FitsReserve(long cost) => cost <= SmallCost && _small < (_isProbing ? SmallCost : MinCost);

    /// <summary>Lets the earlier completions decay.</summary>
    /// <param name="isCongested">Whether the window has been full long enough to have measured the throughput.</param>
    /// <param name="isProbing">Whether the links must drain. Only a few small writes enter then.</param>
    public void Update(long targetNs, bool isCongested, bool isProbing, long nowNs)
    {
        _isProbing = isProbing;
        _completed *= Math.Max(0, 1 - ((double)(nowNs - _updatedNs) / targetNs));
        WaitNs = Math.Max(0, WaitNs - ((nowNs - _updatedNs) / 2));
        _updatedNs = nowNs;
        _floor = isCongested ? MinCost : InitialCost;
    }

    public void Add(long cost)
    {
        Cost += cost;
        if (cost <= SmallCost) _small += cost;
    }

    /// <summary>Removes a write that says nothing about the throughput.</summary>
    public void Remove(long cost)
    {
        Cost -= cost;
        if (cost <= SmallCost) _small -= cost;
    }

    public void Complete(long cost, long waitNs)
    {
        Remove(cost);
        _completed += cost;
        WaitNs = Math.Max(WaitNs, waitNs);
    }
}
