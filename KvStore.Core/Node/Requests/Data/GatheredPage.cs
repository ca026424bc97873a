using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// One page of a scan: the shares of all nodes, merged in key order when the last one has arrived. A failed share fails the page. While a partition may soon
/// have another leader, the page is retried. A scan that does not need leaders retries only for a short time.
/// </summary>
internal sealed class GatheredPage : ScatterGather
{
    private const long PauseNs = 20_000_000;

    /// <summary>What each node may read for a page, however many nodes there are.</summary>
    private const uint MinRecords = 100;

    /// <inheritdoc cref="MinRecords"/>
    private const uint MinBytes = 64 << 10;

    /// <summary>Few records are larger. Of those the nodes read none in advance, because most would not be in the page.</summary>
    private const long LikelyRecordBytes = 1 << 20;

    /// <summary>How often a listing is read at most. Each reading can pass 200,000 further deleted records.</summary>
    private const int MaxReadings = 16;

    private readonly ScanRequest _scan;
    private readonly long _startedNs;
    private ScanRange _range;

    /// <summary>The only partition that can have such keys. Null if all can.</summary>
    private PartitionId? _only;
    private ReadConsistency _consistency;
    private EncodedShare?[] _shares = [];

    /// <summary>The shares from which it is known that a record is the first, without their records.</summary>
    private ScanPage[] _earlier = [];

    /// <summary>The first record of the page, if it is read alone.</summary>
    private ReadOnlyMemory<byte>? _end;
    private ErrorReply? _error;

    /// <summary>While this holds, this node reads all partitions itself.</summary>
    private NodeRound? _round;

    /// <summary>How often a listing was read and found too short, and where it has ended the last time.</summary>
    private (int Count, ReadOnlyMemory<byte> Cut) _short;

    private GatheredPage(Coordinator coordinator, in RequestContext context, ScanRequest scan, ScanRange range)
        : base(coordinator, context)
    {
        _scan = scan;
        _range = range;
        _startedNs = coordinator.ThisNode.NowNs;
        _only = KeyPartition.TagOf(scan.Prefix.Span).Length < scan.Prefix.Length ? ThisNode.Topology.PartitionOf(scan.Prefix.Span) : null;
    }

    protected override bool IsAnsweredByWorker => _round is not null;

    private IEnumerable<PartitionId> Partitions => _only is { } single ? [single] : ThisNode.Topology.Partitions;

    private bool IsSearch => _scan.Listing is { Part.IsEmpty: false };

    private uint LikelyBytes => (uint)Math.Min(_scan.LimitBytes, _scan.LimitRecords * LikelyRecordBytes);

    public static void Start(Coordinator coordinator, in RequestContext context, ScanRequest scan, ScanRange range)
    {
        var page = new GatheredPage(coordinator, context, scan, range);
        page._round = NodeRound.Plan(coordinator, context, scan.Consistency, page.Partitions);
        if (page._round is null) page.Begin();
        else page._round.Start(() => page.Run(page.Begin));
    }

    /// <summary>One node's share.</summary>
    protected override void Take(int position, in Answer answer)
    {
        var refusal = Keep(answer);
        if (refusal is null && answer.TryRead(FrameType.ScanReply, EncodedShare.Of, out var share))
            _shares[position] = share;
        else Interlocked.CompareExchange(ref _error, refusal ?? answer.Error, null);
    }

    private void Begin()
    {
        if (_round?.Holds() == false) _round = null;
        var doesWithoutPrimaries = _scan.Consistency == ReadConsistency.Local && Coordinator.HasWaitedLong(_startedNs);
        Ask(doesWithoutPrimaries ? ReadConsistency.Nearest : _scan.Consistency);
    }

    private void Ask(ReadConsistency consistency)
    {
        var shares = Assign(consistency, out var orphan);
        var isLost = orphan is { } lost
            ? !Coordinator.MayHavePrimarySoon(lost)
            : _error?.Code == KvError.Unavailable && shares.Keys.Any(node => Coordinator.Heartbeats.IsSilent(node));
        if (consistency == ReadConsistency.Local && isLost)
        {
            Ask(ReadConsistency.Nearest);
            return;
        }

        _consistency = consistency;
        _error = orphan is not { } partition ? null : ErrorReply.Refusal(
            !consistency.MayBeStale() && !Coordinator.MayHavePrimarySoon(partition) ? KvError.NoQuorum : KvError.Unavailable,
            $"no node can answer for partition {partition} now, and a scan leaves nothing out", isWrite: false);
        if (_error is null) Send(shares);
        else End();
    }

    private void Send(Dictionary<NodeId, PartitionSet> shares)
    {
        _shares = new EncodedShare?[shares.Count];
        Expect(shares.Count);
        using var rental = SpareBuffers.Rent(out var body);
        var position = 0;
        (uint Records, uint Bytes) limit = _end is not null ? (1, Limits.ReplyBytes)
            : _short.Count > 0 || IsSearch ? (_scan.LimitRecords, _scan.LimitBytes)
            : (ShareOf(_scan.LimitRecords, MinRecords, shares.Count), ShareOf(LikelyBytes, MinBytes, shares.Count));
        foreach (var (node, partitions) in shares)
        {
            var share = _scan with
            {
                Consistency = _consistency,
                Prefix = _scan.Listing is null ? default : _scan.Prefix,
                Start = _range.Start,
                End = _range.End,
                Cursor = partitions.Bits,
                LimitRecords = limit.Records,
                LimitBytes = limit.Bytes,
                Listing = _scan.Listing,
            };
            if (_round is not null)
            {
                ScanShare.StartConfirmed(Coordinator, ContextOf(position++), share, partitions);
                continue;
            }

            body.Clear();
            share.Encode(body);
            Coordinator.Route(new RequestToNode(
                Coordinator, ContextOf(position++), FrameType.Scan, body.Written, node, isReplaceable: _consistency.MayBeStale()));
        }
    }

    /// <summary>
    /// Keys are spread evenly. So of a large page each node needs to read little more than its part: the rest would be read again for the next page.
    /// </summary>
    private static uint ShareOf(uint limit, uint least, int shares) => Math.Min(limit, Math.Max(least, (uint)(limit * 5L / 4 / shares)));

    protected override void End()
    {
        ForgetAnswers();
        EncodedShare[] shares = [.. _shares.OfType<EncodedShare>()];
        _shares = [];
        try
        {
            Finish(shares);
        }
        finally
        {
            foreach (var share in shares) share.Dispose();
        }
    }

    private void Finish(EncodedShare[] encoded)
    {
        if (_round?.Holds() == false)
        {
            Begin();
            return;
        }

        var isTransient = IsTransient(_error);

        // A client that gets 'stopping' retries on another node.
        var error = isTransient && Coordinator.IsLeaving ? ErrorReply.Refusal(KvError.ShuttingDown, Failure.IsStopping, isWrite: false) : _error;
        if (isTransient && !Coordinator.IsLeaving && IsOpen && ThisNode.NowNs + PauseNs < Context.DeadlineNs)
        {
            Continue(PauseNs, Begin);
            return;
        }

        if (error is null)
        {
            ScanPage[] shares = [.. _earlier, .. encoded.Select(share => share.Summary)];
            var cut = shares.Where(share => share.More).MinBy(share => share.Cursor, MergedRecords.KeyOrder);
            using var rental = SpareBuffers.Rent(out var buffer);
            var records = MergedRecords.Write(buffer, _scan, encoded, cut is null ? _end : cut.Cursor);
            if (cut is not null && IsWorthAnotherReading(records, cut.Cursor))
            {
                _short = (_short.Count + 1, cut.Cursor);
                Begin();
                return;
            }

            if (records.Count == 0 && cut is { IsTooLarge: true })
            {
                ReadAlone(cut.Cursor, shares);
                return;
            }

            ScanReply.Encode(buffer, Summary(shares, records.Cursor));
            Context.Reply(FrameType.ScanReply, buffer.Written);
        }
        else Context.Reply(error);

        Coordinator.ObserveRead(Context, RequestKind.Scan, _startedNs, _scan.Consistency == ReadConsistency.Quorum, error?.Code ?? KvError.None);
    }

    /// <summary>
    /// A listing is read again from its start, because its rest would be of another moment. Each node may then fill the
    /// whole page, and skips the deleted records that it has passed before.
    /// </summary>
    private bool IsWorthAnotherReading(MergedRecords records, ReadOnlyMemory<byte> cut) =>
        _scan.Listing is not null && !IsSearch && _end is null && _short.Count + 1 < MaxReadings
        && records.Count < _scan.LimitRecords && records.Bytes < _scan.LimitBytes / 5 * 4
        && MergedRecords.KeyOrder.Compare(cut, _short.Cut) > 0
        && ThisNode.NowNs - _startedNs < (Context.DeadlineNs - _startedNs) / 3;

    /// <summary>Whether an error is transient.</summary>
    private bool IsTransient(ErrorReply? error) => error?.Code switch
    {
        null or KvError.Overloaded => false,
        KvError.NotLeader => true,
        KvError.NoQuorum => _consistency == ReadConsistency.Local,
        _ => error.Retryable,
    };

    /// <summary>Assigns the partitions of a scan to nodes.</summary>
    /// <param name="orphan">A partition for which no node can answer. The result is then useless.</param>
    private Dictionary<NodeId, PartitionSet> Assign(ReadConsistency consistency, out PartitionId? orphan)
    {
        orphan = null;
        var shares = new Dictionary<NodeId, PartitionSet>();
        foreach (var partition in Partitions)
        {
            var node = _round is not null ? ThisNode.Self
                : consistency == ReadConsistency.Nearest ? Coordinator.Reads.NearestHolder(partition)
                : Coordinator.Heartbeats.LeaderHint(partition);
            if (node.IsNone)
            {
                orphan = partition;
                return shares;
            }

            if (!shares.TryGetValue(node, out var share)) shares[node] = share = new PartitionSet(ThisNode.Topology.PartitionCount);
            share.Add(partition);
        }

        return shares;
    }

    /// <summary>
    /// The first record is too large for a share. Now that it is known to be the first, its node reads it. The node begins where the page does, because
    /// a page shows each partition as of one moment.
    /// </summary>
    private void ReadAlone(ReadOnlyMemory<byte> key, ScanPage[] shares)
    {
        _earlier = [.. shares.Select(share => share with { More = false, Cursor = default })];
        _end = key;
        _range = _range with { End = [.. key.Span, 0] };
        _only = ThisNode.Topology.PartitionOf(key.Span);
        Begin();
    }

    /// <summary>Returns the page without its records.</summary>
    private ScanPage Summary(ScanPage[] shares, ReadOnlyMemory<byte> cursor) => new()
    {
        Records = [],
        More = !cursor.IsEmpty,
        Achieved = shares.Any(share => share.Achieved == ReadConsistency.Nearest)
            ? ReadConsistency.Nearest
            : _scan.Consistency.AsAchieved(),
        Detached = shares.Any(share => share.Detached),
        StalenessMs = shares.Any(share => share.StalenessMs is null) ? null : shares.Max(share => share.StalenessMs),
        Served = [.. shares.SelectMany(share => share.Served).DistinctBy(server => server.Node)],
        Cursor = cursor,
    };
}
