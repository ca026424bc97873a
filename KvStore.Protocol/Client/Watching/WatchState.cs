using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Watching;

/// <summary>
/// The client's side of a watch, without I/O: it takes replies, failures and the time, and returns polls and updates. It keeps one poll at each node, for the
/// partitions that the node leads. Times are in milliseconds of a monotonic clock.
/// </summary>
/// <remarks>
/// After a failure, it asks any node, which names the primaries. A node holds a poll only if the watch is current in all its partitions, so a partition that
/// was lost is confirmed at once.
/// </remarks>
internal sealed class WatchState
{
    /// <summary>A failover takes less, and is not worth telling the user.</summary>
    private const long StaleAfterMs = 2_000;

    /// <summary>How long a node may hold the first poll of a waiter, while it hands the lock to an earlier one.</summary>
    private const uint HandoverMs = 100;

    /// <summary>A restored cluster is unavailable until it has its first token. The others follow one by one.</summary>
    private const long TokenGraceMs = 10_000;

    private const long ShortestPauseMs = 10;
    private const long LongestPauseMs = 1_000;

    private readonly WatchOptions _options;
    private readonly WatchCopy _copy = new();
    private readonly ChangesRequest _emptyPoll;
    private readonly Followed[] _partitions;
    private readonly Dictionary<ushort, ChangesRequest> _polls = [];
    private int _refusalsInARow;
    private long _tokenGraceEndsMs = long.MinValue;
    private bool _isStale;

    /// <summary>Whether an update is due although the copy has not changed.</summary>
    private bool _hasSignal;

    /// <param name="primaries">The primary of each partition of the cluster, or 0 where it is unknown.</param>
    /// <param name="watcher">See <see cref="ChangesRequest.Watcher"/>.</param>
    /// <exception cref="KvException">The prefix is not valid.</exception>
    public WatchState(ReadOnlyMemory<byte> prefix, WatchOptions options, IReadOnlyList<ushort> primaries, ulong watcher, long nowMs)
    {
        _options = options;
        _emptyPoll = new ChangesRequest
        {
            Prefix = prefix,
            IsKey = options.IsKey,
            KeysOnly = options.KeysOnly,
            IsQueued = options.IsQueued,
            SkipsListings = options.IsSignal,
            PartitionCount = (ushort)primaries.Count,
            Watcher = (watcher & ~ChangesRequest.PlaceMask) | ((options.Waiter ?? watcher) & ChangesRequest.PlaceMask),
            Positions = [],
        };
        if (_emptyPoll.Check() is { } fault) throw new KvException(fault.Code, fault.Message);
        var hasHashTag = KeyPartition.TagOf(prefix.Span).Length < prefix.Length;
        var numbers = options.IsKey || hasHashTag ? [KeyPartition.Of(prefix.Span, primaries.Count)] : Enumerable.Range(0, primaries.Count);
        _partitions = [.. numbers.Select(number => new Followed(new PartitionCopy(_copy, (ushort)number)) { Node = primaries[number], LostAtMs = nowMs })];
    }

    private long PatienceMs => _copy.IsShown ? StaleAfterMs
        : _options.Timeout == Timeout.InfiniteTimeSpan ? long.MaxValue / 2
        : (long)_options.Timeout.TotalMilliseconds;

    /// <summary>When <see cref="TakeUpdate"/> or <see cref="TakePolls"/> may have a result without another reply.</summary>
    public long NextDueMs(long nowMs)
    {
        var dueMs = long.MaxValue;
        foreach (var partition in _partitions)
        {
            if (partition.Poll is null && partition.NotBeforeMs > nowMs) dueMs = Math.Min(dueMs, partition.NotBeforeMs);
            if (!_isStale && partition.LostAtMs is { } lostAtMs) dueMs = Math.Min(dueMs, lostAtMs + PatienceMs);
        }

        return dueMs;
    }

    /// <summary>Returns the polls to send now. Each must end with <see cref="OnReply"/> or <see cref="OnFailure"/>.</summary>
    public List<ChangesRequest> TakePolls(long nowMs)
    {
        var polls = new List<ChangesRequest>();
        foreach (var partition in _partitions)
        {
            // A poll that the node holds is replaced by one with this partition, too. Any other poll ends soon.
            if (partition.Poll is null && partition.NotBeforeMs <= nowMs && _polls.GetValueOrDefault(partition.Node) is not { WaitMs: 0 })
                polls.Add(_polls[partition.Node] = PollOf(partition.Node, nowMs));
        }

        return polls;
    }

    /// <summary>Returns the requests that end the polls which nodes still hold.</summary>
    public IEnumerable<ChangesRequest> Close() => _polls.Values.Where(poll => poll.WaitMs > 0).Select(poll => _emptyPoll with { Node = poll.Node });

    /// <param name="arrivedMs">When the reply arrived. It may have waited since then for the user to take an update.</param>
    /// <exception cref="KvException">The copy has become too large.</exception>
    public void OnReply(ChangesRequest poll, ChangesReply reply, long arrivedMs, long nowMs)
    {
        if (!TryEnd(poll)) return;
        (_refusalsInARow, _hasSignal) = (0, _hasSignal || _options.IsQueued);
        foreach (var news in reply.Partitions)
        {
            if (Find(news.Position.Partition) is not { } partition || !ReferenceEquals(partition.Poll, poll)) continue;
            if (news.IsElsewhere) Redirect(partition, news.Primary, nowMs);
            else
            {
                _hasSignal |= _options.IsSignal && (news.BeginsListing || news.Changes.Count > 0);
                partition.Copy.Apply(_options.IsSignal ? news with { Changes = [] } : news);
                Serve(partition, reply, isCurrent: !news.Position.IsListing, arrivedMs, nowMs);
            }
        }

        foreach (var partition in _partitions)
        {
            if (!ReferenceEquals(partition.Poll, poll)) continue;
            if (!reply.IsIncomplete) partition.Copy.Expire(reply.TimeMs);
            Serve(partition, reply, isCurrent: !reply.IsIncomplete || partition.LostAtMs is null, arrivedMs, nowMs);
        }

        if (Math.Max(_copy.Bytes, _partitions.Sum(partition => partition.Copy.ListingBytes)) > _options.MaxBytes)
            throw new KvException(KvError.TooLarge, $"the watched records take more than {_options.MaxBytes} bytes of memory")
            {
                Advice = "watch a longer prefix, or only the keys",
            };
    }

    /// <exception cref="KvException">Several nodes in a row have refused the watch for a reason that does not pass.</exception>
    public void OnFailure(ChangesRequest poll, KvException failure, long nowMs)
    {
        if (!TryEnd(poll)) return;

        if (failure.Code == KvError.Unavailable) _tokenGraceEndsMs = nowMs + TokenGraceMs;
        var isRefusal = failure.Code is KvError.InvalidRequest or KvError.WrongCluster or KvError.UnsupportedVersion
            || (failure.Code == KvError.Unauthorized && nowMs >= _tokenGraceEndsMs);

        // A node that has been down does not know new tokens yet.
        if (isRefusal && ++_refusalsInARow > RetryPolicy.SecondOpinions) throw failure;
        foreach (var partition in _partitions.Where(partition => ReferenceEquals(partition.Poll, poll))) Lose(partition, 0, failure, nowMs);
    }

    /// <summary>Returns what the user has not seen yet, or null.</summary>
    /// <exception cref="KvException">There was no first update within <see cref="WatchOptions.Timeout"/>.</exception>
    public WatchUpdate? TakeUpdate(long nowMs)
    {
        // A stale watch stays so until it is current in every partition.
        var late = Array.Find(_partitions, partition => partition.LostAtMs is { } lostAtMs && (_isStale || nowMs - lostAtMs >= PatienceMs));
        if (!_copy.IsShown && late is not null) throw late.Problem;
        var hasNews = _copy.IsShown
            ? _copy.HasEvents || _isStale != late is not null || _hasSignal
            : Array.TrueForAll(_partitions, partition => partition.LostAtMs is null);
        if (!hasNews) return null;
        (_isStale, _hasSignal) = (late is not null, false);
        return _copy.TakeUpdate(late?.Problem.Message);
    }

    private ChangesRequest PollOf(ushort node, long nowMs)
    {
        var asked = Array.FindAll(_partitions, partition => partition.Node == node && partition.NotBeforeMs <= nowMs);
        var poll = _emptyPoll with
        {
            Node = node,
            WaitMs = _options.IsQueued && !_copy.IsShown ? HandoverMs : asked.Min(partition => partition.WaitMs(nowMs)),
            Positions = Array.ConvertAll(asked, partition => partition.Copy.Position),
        };
        foreach (var partition in asked) partition.Poll = poll;
        return poll;
    }

    /// <summary>Returns false if a later poll has replaced this one.</summary>
    private bool TryEnd(ChangesRequest poll) => ReferenceEquals(_polls.GetValueOrDefault(poll.Node), poll) && _polls.Remove(poll.Node);

    private Followed? Find(ushort number) => _partitions is [var only]
        ? only.Copy.Position.Partition == number ? only : null
        : number < _partitions.Length ? _partitions[number] : null;

    private void Serve(Followed partition, ChangesReply reply, bool isCurrent, long arrivedMs, long nowMs)
    {
        (partition.Poll, partition.Node, partition.Failure) = (null, reply.Node, null);
        (partition.TimeMs, partition.ArrivedMs) = (reply.TimeMs, arrivedMs);

        // The first listing may take any time, as long as it makes progress.
        partition.LostAtMs = isCurrent ? null : _copy.IsShown ? partition.LostAtMs ?? nowMs : nowMs;
    }

    private static void Redirect(Followed partition, ushort primary, long nowMs)
    {
        var wasAnswer = partition.Node == 0 && primary != 0;
        var failure = wasAnswer ? partition.Failure : null;
        Lose(partition, primary, failure ?? new KvException(KvError.Unavailable, $"partition {partition.Copy.Position.Partition} has no primary"), nowMs);
        if (wasAnswer) partition.NotBeforeMs = nowMs;
    }

    /// <summary>The first retry has no pause. Later ones wait for a quarter of the outage so far.</summary>
    private static void Lose(Followed partition, ushort next, KvException failure, long nowMs)
    {
        var pauseMs = partition is { Failure: not null, LostAtMs: { } lostAtMs } ? Math.Clamp((nowMs - lostAtMs) / 4, ShortestPauseMs, LongestPauseMs) : 0;
        (partition.Poll, partition.Node, partition.Failure, partition.NotBeforeMs) = (null, next, failure, nowMs + pauseMs);
        partition.LostAtMs ??= nowMs;
    }

    /// <summary>A partition of the watch.</summary>
    private sealed class Followed(PartitionCopy copy)
    {
        public PartitionCopy Copy => copy;

        /// <summary>The node to ask. 0 = any.</summary>
        public ushort Node { get; set; }

        /// <summary>The poll in flight that names this partition.</summary>
        public ChangesRequest? Poll { get; set; }

        public long NotBeforeMs { get; set; } = long.MinValue;

        /// <summary>Since when the copy does not follow the primary. Null while it does.</summary>
        public long? LostAtMs { get; set; }

        /// <summary>Why the last poll failed. Null if it was answered.</summary>
        public KvException? Failure { get; set; }

        /// <summary>The cluster time of the last reply.</summary>
        public ulong TimeMs { get; set; }

        /// <summary>When the last reply arrived.</summary>
        public long ArrivedMs { get; set; }

        public KvException Problem =>
            Failure ?? new KvException(KvError.DeadlineExceeded, $"the listing of partition {copy.Position.Partition} is not complete");

        /// <summary>How long a node may hold the next poll. Its reply tells the time at which the next record expires.</summary>
        public uint WaitMs(long nowMs)
        {
            if (LostAtMs is not null) return 0;
            var timeMs = TimeMs + (ulong)(nowMs - ArrivedMs);
            return copy.NextExpiryMs <= timeMs ? 0 : (uint)Math.Min(Limits.PollMs, copy.NextExpiryMs - timeMs);
        }
    }
}
