using KvStore.Core.Node.Replicas.Writes;

namespace KvStore.Core.Node.Backup.Replicas;

/// <summary>
/// Limits how long cuts pause the writes of one partition: one cut at a time, and a tenth of the time in the long run.
/// It is a token bucket that holds one second. Only the shard uses it.
/// </summary>
internal sealed class PauseBudget
{
    public const long MaxPauseNs = 1_000_000_000;

    /// <summary>A pause is paid off after so many times its length.</summary>
    private const int Cost = 10;

    private Latch? _latch;
    private long _paidOffNs;

    /// <summary>When the last pause began, since boot.</summary>
    public long BeganNs { get; private set; }

    /// <summary>Returns why no pause may begin now, or null. Two cuts at a time could wait for each other.</summary>
    public string? RefusalAt(long nowNs) =>
        _latch is not null ? "another snapshot is pausing the partition's writes"
        : _paidOffNs - nowNs >= Cost * MaxPauseNs ? "snapshots have paused the partition's writes for a tenth of the time"
        : null;

    public void Begin(Latch latch, long nowNs) => (_latch, BeganNs) = (latch, nowNs);

    /// <summary>Charges the pause if it has ended.</summary>
    public void Settle(long nowNs)
    {
        if (_latch is not { IsReleased: true }) return;
        _latch = null;

        // A pause that has outlasted its limit by far was a stall of the whole process.
        _paidOffNs = Math.Max(_paidOffNs, BeganNs) + (Cost * Math.Min(nowNs - BeganNs, 2 * MaxPauseNs));
    }
}
