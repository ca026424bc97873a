using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Watching;

/// <summary>
/// Asks the primaries once for what follows the positions of a reader that keeps the copy itself. It has no I/O. A
/// reply that it drops is no loss, because the position stays (docs/decisions/057-whole-batches-over-http.md).
/// </summary>
internal sealed class ChangesRound
{
    /// <summary>With so many bytes of changes, it takes no further reply.</summary>
    private const long EnoughBytes = 3 << 20;

    /// <summary>This node names the primaries, and each of them may name a successor.</summary>
    private const int MaxPasses = 3;

    private readonly ChangesRequest _emptyPoll;
    private readonly SortedDictionary<ushort, FeedPosition> _positions;

    /// <summary>The node to ask next for each partition that has no answer yet. 0 = this one.</summary>
    private readonly Dictionary<ushort, ushort> _unasked;

    private readonly List<PartitionChanges> _news = [];
    private int _passes;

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
    public IReadOnlyList<PartitionChanges> News => _news;

    /// <summary>The size of the changes in <see cref="News"/>.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the reader's copy is then a state that existed, in each partition.</summary>
    public bool IsComplete => _positions.Values.All(position => position is { Feed: not 0, IsListing: false });

    /// <summary>Whether further changes are known to wait.</summary>
    public bool HasMore => !IsComplete || ExpiredThroughMs == 0;

    /// <summary>Records have expired up to this time. 0 if a change that waits may prolong them.</summary>
    public ulong ExpiredThroughMs { get; private set; } = ulong.MaxValue;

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

    public void OnReply(ChangesRequest poll, ChangesReply reply)
    {
        var isDropped = Bytes >= EnoughBytes;
        var hasSilentOnes = reply.Partitions.Count < poll.Positions.Length;
        if (isDropped || hasSilentOnes) Hold(isDropped || reply.IsIncomplete ? 0 : reply.TimeMs);
        foreach (var news in isDropped ? [] : reply.Partitions)
        {
            if (news.IsElsewhere)
            {
                _unasked[news.Position.Partition] = news.Primary;
                continue;
            }

            _positions[news.Position.Partition] = news.Position;
            Hold(news.TimeMs);
            Bytes += news.Changes.Sum(change => (long)change.Bytes);
            if (news.BeginsListing || news.Changes.Count > 0) _news.Add(news);
        }
    }

    private void Hold(ulong timeMs) => ExpiredThroughMs = Math.Min(ExpiredThroughMs, timeMs);
}
