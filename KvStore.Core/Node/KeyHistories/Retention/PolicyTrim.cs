using KvStore.Core.Node.KeyHistories.StateMachine;

namespace KvStore.Core.Node.KeyHistories.Retention;

/// <summary>Says what one pass drops of the histories of one policy.</summary>
/// <param name="agedMs">The values that ended by this time are too old.</param>
internal sealed class PolicyTrim(long agedMs)
{
    /// <summary>The time up to which changes go because of their size.</summary>
    private long _lastMs;

    /// <summary>
    /// How many bytes must still go of the changes at exactly <see cref="_lastMs"/>. Dropping them all could empty the
    /// history, because one entry may have written most of it.
    /// </summary>
    private long _lastBytes;

    /// <param name="parts">The <see cref="KeyHistoryHead.Parts"/> of all its keys.</param>
    public void ShrinkTo(long bytes, List<(long AtMs, long Bytes)> parts)
    {
        parts.Sort((a, b) => b.AtMs.CompareTo(a.AtMs));
        var kept = 0L;
        _lastMs = parts.Find(part => (kept += part.Bytes) > bytes).AtMs;
        _lastBytes = parts.Where(part => part.AtMs >= _lastMs).Sum(part => part.Bytes) - bytes;
    }

    /// <summary>Call it once for each head.</summary>
    public KeyHistoryCutoff CutoffOf(KeyHistoryHead head)
    {
        var changedMs = _lastBytes > 0 ? _lastMs : Math.Max(0, _lastMs - 1);
        if (_lastBytes > 0) _lastBytes -= head.Parts().Where(part => part.AtMs == _lastMs).Sum(part => part.Bytes);
        return new KeyHistoryCutoff(Math.Max(changedMs, agedMs), changedMs);
    }
}
