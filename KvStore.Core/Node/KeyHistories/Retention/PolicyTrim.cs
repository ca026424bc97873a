using KvStore.Core.Node.KeyHistories.StateMachine;

namespace KvStore.Core.Node.KeyHistories.Retention;

/// <summary>Says what one pass drops of the histories of one policy.</summary>
/// <param name="agedMs">The values that ended by this time are too old.</param>
internal sealed class PolicyTrim(long agedMs)
{
    private readonly List<(long AtMs, long Bytes, bool IsEarlier)> _parts = [];

    /// <summary>The time up to which changes go because of their size.</summary>
    private long _lastMs;

    /// <summary>
    /// How many bytes must still go of the changes at exactly <see cref="_lastMs"/>. Dropping them all could empty the
    /// history, because one entry may have written most of it.
    /// </summary>
    private long _lastBytes;

    /// <summary>The time up to which the changes before each key's last one go.</summary>
    private long _earlierMs;

    /// <summary>The size of the heads that were added.</summary>
    public long Bytes => _parts.Sum(part => part.Bytes);

    /// <summary>Call it for each head, before <see cref="ShrinkTo"/>.</summary>
    public void Add(KeyHistoryHead head) => _parts.AddRange(head.Parts().Select(
        (part, at) => (part.AtMs, part.Bytes, IsEarlier: head.IsManual && at < head.Items.Count - 2)));

    /// <summary>
    /// The oldest changes go first. But the earlier changes of manual histories may take only half of the room from
    /// each key's last change, or a routine import would evict the undo of all other keys.
    /// </summary>
    public void ShrinkTo(long bytes)
    {
        _parts.Sort((a, b) => b.AtMs.CompareTo(a.AtMs));
        var lastChanges = _parts.Where(part => !part.IsEarlier).Sum(part => part.Bytes);
        _earlierMs = FirstBeyond(Math.Max(bytes / 2, bytes - lastChanges), _parts.Where(part => part.IsEarlier));
        _parts.RemoveAll(part => part.IsEarlier && part.AtMs <= _earlierMs);
        _lastMs = FirstBeyond(bytes, _parts);
        _lastBytes = _parts.Where(part => part.AtMs >= _lastMs).Sum(part => part.Bytes) - bytes;
        _parts.Clear();
        _parts.TrimExcess();

        static long FirstBeyond(long room, IEnumerable<(long AtMs, long Bytes, bool)> newestFirst) =>
            newestFirst.FirstOrDefault(part => (room -= part.Bytes) < 0).AtMs;
    }

    /// <summary>Call it once for each head.</summary>
    public KeyHistoryCutoff CutoffOf(KeyHistoryHead head)
    {
        var changedMs = _lastBytes > 0 ? _lastMs : Math.Max(0, _lastMs - 1);
        if (_lastBytes > 0) _lastBytes -= head.Parts().Where(part => part.AtMs == _lastMs).Sum(part => part.Bytes);
        var earlierMs = head.Items is [.., var before, var last] ? Math.Min(before.TimeMs, last.TimeMs - 1) : 0;
        return new KeyHistoryCutoff(Math.Max(Math.Max(changedMs, agedMs), Math.Min(_earlierMs, earlierMs)), changedMs);
    }
}
