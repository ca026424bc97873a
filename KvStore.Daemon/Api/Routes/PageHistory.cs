using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>One line of a response.</summary>
/// <param name="Line">The position of the key in the page. Null if it has been deleted.</param>
internal readonly record struct PageChange(ReadOnlyMemory<byte> Key, int? Line);

/// <summary>The keys and revisions of a page's last reading, and the keys in which the readings before it differ.</summary>
internal sealed class PageHistory
{
    /// <summary>The memory of a key beside its bytes.</summary>
    public const int KeyOverhead = 80;

    private const int MaxSteps = 64;
    private const int StepOverhead = 200;

    /// <summary>Oldest first.</summary>
    private readonly List<Step> _steps = [];

    private ReadOnlyMemory<byte>[] _keys = [];
    private WireRevision[] _revisions = [];
    private string? _tag;

    public long Bytes { get; private set; }

    /// <param name="lines">In key order.</param>
    public void Add(string tag, IReadOnlyList<ScanRecord> lines)
    {
        if (tag == _tag) return;
        var changed = Replace(lines);
        if (_tag is not null) _steps.Add(new Step(_tag, changed));
        _tag = tag;

        // A delta with more lines than the page saves nothing.
        while (_steps.Count > MaxSteps || _steps.Sum(step => step.Changed.Count) > Math.Max(MaxSteps, lines.Count))
            _steps.RemoveAt(0);
        var keys = _keys.Concat(_steps.SelectMany(step => step.Changed, (_, change) => change.Key));
        Bytes = (_steps.Count * StepOverhead) + keys.Sum(key => (long)key.Length + KeyOverhead);
    }

    /// <summary>Returns what turns an earlier reading into the last one, in key order. Null if it is unknown.</summary>
    public List<PageChange>? Since(string tag)
    {
        if (_steps.FindLastIndex(step => step.BaseTag == tag) is not (>= 0 and var first)) return null;
        var isInBase = new SortedDictionary<ReadOnlyMemory<byte>, bool>(KeyComparer.Instance);
        foreach (var (key, wasPresent) in _steps.Skip(first).SelectMany(step => step.Changed))
            isInBase.TryAdd(key, wasPresent);

        var changes = new List<PageChange>();
        foreach (var (key, wasPresent) in isInBase)
        {
            var at = Array.BinarySearch(_keys, key, KeyComparer.Instance);
            if (at >= 0 || wasPresent) changes.Add(new PageChange(key, at >= 0 ? at : null));
        }

        return changes;
    }

    /// <summary>Returns the keys that differ. New keys are copied, because a scan's keys share an array with its values.</summary>
    private List<ChangedKey> Replace(IReadOnlyList<ScanRecord> lines)
    {
        var (oldKeys, oldRevisions, old) = (_keys, _revisions, 0);
        (_keys, _revisions) = (new ReadOnlyMemory<byte>[lines.Count], new WireRevision[lines.Count]);
        var changed = new List<ChangedKey>();
        for (var at = 0; at < lines.Count; at++)
        {
            var record = lines[at];
            while (old < oldKeys.Length && KeyComparer.Instance.Compare(oldKeys[old], record.Key) < 0)
                changed.Add(new ChangedKey(oldKeys[old++], WasPresent: true));
            var wasPresent = old < oldKeys.Length && oldKeys[old].Span.SequenceEqual(record.Key.Span);
            (_keys[at], _revisions[at]) = (wasPresent ? oldKeys[old] : record.Key.ToArray(), record.Revision);
            if (!wasPresent || oldRevisions[old] != record.Revision) changed.Add(new ChangedKey(_keys[at], wasPresent));
            if (wasPresent) old++;
        }

        changed.AddRange(oldKeys.Skip(old).Select(key => new ChangedKey(key, WasPresent: true)));
        return changed;
    }

    private readonly record struct ChangedKey(ReadOnlyMemory<byte> Key, bool WasPresent);

    /// <summary>The difference between the reading of an ETag and the next one.</summary>
    private sealed record Step(string BaseTag, List<ChangedKey> Changed);
}
