using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Watching;

/// <summary>
/// Asks the primaries for what follows the positions of a reader that keeps the copy itself. It keeps only the last
/// change of each key, so a reader on a narrow link catches up. It has no I/O. A reply that it drops is no loss,
/// because the position stays (docs/decisions/057-whole-batches-over-http.md).
/// </summary>
internal sealed class ChangesRound
{
    /// <summary>With so many bytes of changes, it takes no further reply.</summary>
    private const long EnoughBytes = 6 << 20;

    /// <summary>The memory of a change beside its size in a reply.</summary>
    private const int ChangeOverhead = 150;

    /// <summary>This node names the primaries, and each of them may name a successor.</summary>
    private const int MaxPasses = 3;

    private readonly ChangesRequest _emptyPoll;
    private readonly SortedDictionary<ushort, FeedPosition> _positions;

    /// <summary>The node to ask next for each partition that has no answer yet. 0 = this one.</summary>
    private readonly Dictionary<ushort, ushort> _unasked;

    private readonly SortedDictionary<ushort, PartitionNews> _news = [];

    /// <summary>The node that has answered last for each partition, and its <see cref="ExpiredThroughMs"/>.</summary>
    private readonly Dictionary<ushort, (ushort Node, ulong TimeMs)> _answers = [];

    private int _passes;
    private bool _hasAdvanced;

    /// <param name="positions">Those of the round before. Null for the first one.</param>
    /// <exception cref="KvException">The prefix or a position is not valid.</exception>
    public ChangesRound(ReadOnlyMemory<byte> prefix, int partitions, FeedPosition[]? positions)
    {
        var hasHashTag = KeyPartition.TagOf(prefix.Span).Length < prefix.Length;
        var numbers = hasHashTag ? [KeyPartition.Of(prefix.Span, partitions)] : Enumerable.Range(0, partitions);
        _emptyPoll = new ChangesRequest
        {
            Prefix = prefix,
            PartitionCount = (ushort)partitions,
            Watcher = 0,
            Positions = positions ?? [.. numbers.Select(number => new FeedPosition((ushort)number))],
        };
        if (_emptyPoll.Check() is { } fault) throw new KvException(fault.Code, fault.Message);
        if (!_emptyPoll.Positions.Select(position => (int)position.Partition).SequenceEqual(numbers))
            throw new KvException(KvError.InvalidRequest, "the positions are not those of the prefix's partitions");
        _positions = new(_emptyPoll.Positions.ToDictionary(position => position.Partition));
        _unasked = _positions.Keys.ToDictionary(partition => partition, _ => (ushort)0);
    }

    public FeedPosition[] Positions => [.. _positions.Values];

    /// <summary>The partitions that begin a listing, or have changes.</summary>
    public IReadOnlyList<PartitionChanges> News =>
    [
        .. _news.Select(news => new PartitionChanges
        {
            Position = _positions[news.Key],
            BeginsListing = news.Value.BeginsListing,
            Changes = [.. news.Value.Changes.Values],
        }),
    ];

    /// <summary>The memory of the changes in <see cref="News"/>.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the reader's copy is then a state that existed, in each partition.</summary>
    public bool IsComplete => _positions.Values.All(position => position is { Feed: not 0, IsListing: false });

    /// <summary>Whether further changes are known to wait.</summary>
    public bool HasMore => !IsComplete || ExpiredThroughMs == 0;

    /// <summary>Records have expired up to this time. 0 if a change that waits may prolong them.</summary>
    public ulong ExpiredThroughMs => _answers.Values.Min(answer => answer.TimeMs);

    /// <summary>Returns the polls to send now, after all earlier ones have their reply. None at the end.</summary>
    /// <exception cref="KvException">A partition has no primary.</exception>
    public List<ChangesRequest> TakePolls()
    {
        if (_passes++ > 0 && _unasked.Where(next => next.Value == 0 || _passes > MaxPasses).ToList() is [var lost, ..])
            throw new KvException(KvError.Unavailable, $"partition {lost.Key} has no primary");
        var polls = _positions.Values.Where(position => _unasked.ContainsKey(position.Partition))
            .GroupBy(position => _unasked[position.Partition])
            .Select(share => _emptyPoll with { Node = share.Key, Positions = [.. share] }).ToList();
        _unasked.Clear();
        return polls;
    }

    /// <summary>After the last poll: plans further ones for the partitions that have more, if there is room.</summary>
    public bool TryContinue()
    {
        if (!_hasAdvanced || Bytes >= EnoughBytes) return false;
        (_hasAdvanced, _passes) = (false, 0);
        foreach (var (partition, (node, timeMs)) in _answers)
            if (timeMs == 0 || _positions[partition].IsListing) _unasked[partition] = node;
        return _unasked.Count > 0;
    }

    public void OnReply(ChangesRequest poll, ChangesReply reply)
    {
        var isDropped = Bytes >= EnoughBytes;
        foreach (var position in poll.Positions)
            _answers[position.Partition] = (poll.Node, isDropped || reply.IsIncomplete ? 0 : reply.TimeMs);
        foreach (var news in isDropped ? [] : reply.Partitions)
        {
            var partition = news.Position.Partition;
            if (news.IsElsewhere)
            {
                _unasked[partition] = news.Primary;
                continue;
            }

            (_positions[partition], _answers[partition]) = (news.Position, (poll.Node, news.TimeMs));
            if (news.BeginsListing || news.Changes.Count > 0) Add(partition, news);
        }
    }

    private static long BytesOf(KeyChange change) => change.Bytes + ChangeOverhead;

    private void Add(ushort partition, PartitionChanges added)
    {
        if (!_news.TryGetValue(partition, out var news) || added.BeginsListing)
        {
            Bytes -= news?.Changes.Values.Sum(BytesOf) ?? 0;
            news = _news[partition] = new PartitionNews(added.BeginsListing, new(KeyComparer.Instance));
        }

        _hasAdvanced |= added.Changes.Count > 0;
        foreach (var change in added.Changes)
        {
            // The old key shares its memory with the old value.
            if (news.Changes.Remove(change.Record.Key, out var old)) Bytes -= BytesOf(old);
            news.Changes.Add(change.Record.Key, change);
            Bytes += BytesOf(change);
        }
    }

    private sealed record PartitionNews(bool BeginsListing, Dictionary<ReadOnlyMemory<byte>, KeyChange> Changes);
}
