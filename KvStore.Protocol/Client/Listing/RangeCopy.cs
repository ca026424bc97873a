using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Listing;

/// <summary>
/// The records of one range in one partition, as runs in key order. The pages are the first run. The changes of keys
/// that were already listed form the later ones, which overrule it.
/// </summary>
internal sealed class RangeCopy(ScanRequest range, ushort partition, ListingMemory memory)
{
    /// <summary>So many bytes of changes become a run.</summary>
    private const long RunBytes = 2 << 20;

    /// <summary>A deletion is kept as a record that has expired at this time.</summary>
    private const ulong DeletedMs = 1;

    private readonly List<IEnumerable<ListedRecord>> _pages = [];
    private readonly List<IEnumerable<ListedRecord>> _changeRuns = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, ScanRecord> _changes = new(KeyComparer.Instance);
    private long _changeBytes;
    private long _keptBytes;

    public ScanRequest Range => range;

    public FeedPosition Position { get; private set; } = new(partition);

    /// <summary>Whether the runs are the state of the range at the index of <see cref="Position"/>.</summary>
    public bool IsListed { get; private set; }

    /// <summary>Takes the reply to a poll for the next page: changes in the order of the log, then the page.</summary>
    public void AddPage(PartitionChanges news)
    {
        if (news.BeginsListing) Clear();
        ReadOnlySpan<byte> from = news.BeginsListing ? [] : Position.NextKey;
        ReadOnlySpan<byte> next = news.Position.NextKey;

        // A change that is taken for a part of the page does no harm: it is the last one of its key.
        var pageAt = news.Changes.Count;
        for (var end = next; pageAt > 0 && news.Changes[pageAt - 1] is { Kind: ChangeKind.Put } put; pageAt--)
        {
            var key = put.Record.Key.Span;
            if (key.SequenceCompareTo(from) < 0 || (!end.IsEmpty && key.SequenceCompareTo(end) >= 0)) break;
            end = key;
        }

        // The changes of later keys need no memory, because this page or a later one shows their result.
        var page = new List<ScanRecord>(news.Changes.Count - pageAt);
        for (var at = 0; at < news.Changes.Count; at++)
        {
            var change = news.Changes[at];
            if (at >= pageAt && range.Bounds(change.Record.Key.Span)) page.Add(change.Record);
            else if (change.Record.Key.Span.SequenceCompareTo(from) < 0) Add(change);
        }

        if (page.Count > 0) _pages.Add(Keep(page));
        IsListed = next.IsEmpty || (!range.End.IsEmpty && next.SequenceCompareTo(range.End.Span) >= 0);
        var skips = range.Start.Length <= Limits.KeyBytes && range.Start.Span.StartsWith(range.Prefix.Span)
            && next.SequenceCompareTo(range.Start.Span) < 0;
        Position = skips ? news.Position with { NextKey = range.Start.ToArray() } : news.Position;
    }

    /// <summary>Brings a complete listing closer to a log index, and never beyond it.</summary>
    public void AddChanges(PartitionChanges news, ulong through)
    {
        foreach (var change in news.Changes)
            if (change.Record.Revision.Index <= through) Add(change);
        Position = Position with { Index = Math.Min(news.Position.Index, through) };
    }

    /// <summary>Ends the copy, and returns its runs, the oldest first.</summary>
    public List<IEnumerable<ListedRecord>> End()
    {
        EndRun();
        return [_pages.SelectMany(page => page), .. _changeRuns];
    }

    private void Add(in KeyChange change)
    {
        var record = change.Kind == ChangeKind.Put ? change.Record : change.Record with { ExpiresAtMs = DeletedMs };
        if (!range.Bounds(record.Key.Span)) return;

        // The old key shares its memory with the old value.
        if (_changes.Remove(record.Key, out var old)) _changeBytes -= WatchCopy.BytesOf(old);
        _changes.Add(record.Key, record);
        if ((_changeBytes += WatchCopy.BytesOf(record)) >= RunBytes) EndRun();
    }

    private void EndRun()
    {
        if (_changes.Count == 0) return;
        _changeRuns.Add(Keep([.. _changes.Values.OrderBy(record => record.Key, KeyComparer.Instance)]));
        _changes.Clear();
        _changeBytes = 0;
    }

    private IEnumerable<ListedRecord> Keep(List<ScanRecord> records)
    {
        var (kept, bytes) = memory.Keep(records);
        _keptBytes += bytes;
        return kept;
    }

    private void Clear()
    {
        _pages.Clear();
        _changeRuns.Clear();
        _changes.Clear();
        memory.Release(_keptBytes);
        (_changeBytes, _keptBytes) = (0, 0);
    }
}
