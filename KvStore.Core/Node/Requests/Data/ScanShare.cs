using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// One node's share of a scan page: its partitions merged in key order. What this node may not answer at once for a partition waits for its leader first.
/// </summary>
internal sealed class ScanShare : IBarrierCompletion
{
    /// <summary>
    /// How many records a page may look at. Others wait until it is read, and there may be any number of deleted records that no earlier scan has passed.
    /// </summary>
    private const int MaxVisitedRecords = Limits.ScanRecords;

    /// <summary>The same for a listing. Its caller cannot continue at the same moment.</summary>
    private const int MaxListedRecords = 200_000;

    /// <summary>So many large common prefixes do not count. Each may need a seek in every partition.</summary>
    private const int FreePrefixes = 256;

    /// <summary>Few pages are larger. If the client has less memory left, nothing is read.</summary>
    private const int LikelyPageBytes = 1 << 20;

    /// <summary>A scan that may have keys in more partitions is seldom small.</summary>
    private const int MaxCandidatesNow = 16;

    /// <summary>What a <see cref="CachedAttempt"/> pays for a step of the merge.</summary>
    private const int StepBytes = 512;

    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly ScanRequest _scan;
    private readonly PartitionSet _partitions;

    /// <summary>The partitions that may have keys of the scan.</summary>
    private readonly List<PartitionId> _candidates = [];
    private int _left;
    private int _failed;
    private ushort _served;

    /// <summary>See <see cref="Staleness.BaseNs"/>.</summary>
    private long _oldestBaseNs = long.MaxValue;
    private bool _isDetached;

    /// <summary>Where a page ends.</summary>
    /// <param name="More">There may be more records.</param>
    /// <param name="Cursor">The key at which it has stopped: a record that did not fit, or the last of many deleted ones. No other node has that key.</param>
    /// <param name="IsTooLarge">See <see cref="ScanPage.IsTooLarge"/>.</param>
    private readonly record struct PageEnd(bool More, byte[] Cursor, bool IsTooLarge = false);

    private ScanShare(Coordinator coordinator, in RequestContext context, ScanRequest scan, PartitionSet partitions)
    {
        _coordinator = coordinator;
        _context = context;
        _scan = scan;
        _partitions = partitions;
    }

    private bool ShowsOverlay => _scan.Consistency != ReadConsistency.Quorum;

    public static void Start(Coordinator coordinator, in RequestContext context, ScanRequest scan, PartitionSet partitions)
    {
        var share = new ScanShare(coordinator, context, scan, partitions);
        var waiting = new List<PartitionId>();
        foreach (var partition in partitions.Members())
        {
            if (coordinator.Reads.CanAnswer(scan.Consistency, partition, default)) continue;
            if (!coordinator.Reads.Holds(partition))
            {
                share.Fail(KvError.NotLeader, $"this node does not hold partition {partition}");
                return;
            }

            waiting.Add(partition);
        }

        if (waiting.Count == 0)
        {
            share.Probe();
            return;
        }

        share._left = waiting.Count;
        var deadlineNs = scan.Consistency.MayBeStale() ? Math.Min(context.DeadlineNs, coordinator.TimeoutEndsNs) : context.DeadlineNs;
        foreach (var partition in waiting)
        {
            var barrier = new ReadBarrier { Partition = partition, DeadlineNs = deadlineNs, Completion = share, Consistency = scan.Consistency };
            if (!coordinator.ShardOf(partition).TryPostRead(barrier)) share.OnBarrier(partition, BarrierVerdict.Expired, default);
        }
    }

    /// <summary>Starts a share whose partitions a <see cref="NodeRound"/> has confirmed.</summary>
    public static void StartConfirmed(
        Coordinator coordinator, in RequestContext context, ScanRequest scan, PartitionSet partitions) =>
        new ScanShare(coordinator, context, scan, partitions).Probe();

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
    {
        if (verdict != BarrierVerdict.Ready) Interlocked.CompareExchange(ref _failed, verdict == BarrierVerdict.NotPrimary ? 1 : 2, 0);
        if (Interlocked.Decrement(ref _left) > 0) return;
        if (_failed == 0) Probe();
        else if (_failed == 1) Fail(KvError.NotLeader, "a partition's primary changed during the scan");
        else Fail(KvError.DeadlineExceeded, "a partition's primary was not confirmed in time");
    }

    /// <summary>
    /// Asks the prefix index, and answers at once if the scan is small and in memory. Otherwise a worker runs it,
    /// because this thread serves connections and shards.
    /// </summary>
    private void Probe()
    {
        var prefix = KeyPrefixes.DeepestOf(_scan.Start.Span, _scan.End.Span);
        foreach (var partition in _partitions.Members())
        {
            _served++;
            if (prefix is { } hash && TryExclude(partition, hash)) continue;
            _candidates.Add(partition);
        }

        if (_candidates.Count <= MaxCandidatesNow && TryAnswer(isNow: true)) return;
        var bytes = _scan.Start.Length + _scan.End.Length;
        if (!_coordinator.ThisNode.Scans.TryPost(_context.Client, bytes, () => TryAnswer(), _context.DeadlineNs))
            Fail(KvError.Overloaded, "too many scans wait on this node");
    }

    private bool TryExclude(PartitionId partition, ulong prefixHash)
    {
        var baseNs = _coordinator.Reads.BaseNs(partition);
        if (!_coordinator.Reads.Excludes(partition, prefixHash, ShowsOverlay)) return false;
        NoteServed(partition, baseNs);
        return true;
    }

    private void NoteServed(PartitionId partition, long baseNs)
    {
        _oldestBaseNs = Math.Min(_oldestBaseNs, baseNs);
        _isDetached |= _coordinator.Reads.LacksLeader(partition);
    }

    /// <param name="isNow">Whether this thread gives up on a read that takes long. It then returns false.</param>
    private bool TryAnswer(bool isNow = false)
    {
        using var rental = SpareBuffers.Rent(out var buffer);
        RequestFault? fault = null;
        try
        {
            if (!isNow || _candidates.Count == 0) fault = Read(buffer);
            else if (!_coordinator.InlineReads.TryRun(() => fault = Read(buffer))) return false;
        }
        catch (Exception cause) when (cause is not ColdReadException)
        {
            fault = Failure.Of(cause, _coordinator.ThisNode.Log);
        }

        if (_coordinator.IsStopping) Fail(KvError.ShuttingDown, Failure.IsStopping);
        else if (fault is { } reason) Fail(reason.Code, reason.Message);
        else _context.Reply(FrameType.ScanReply, buffer.Written);
        return true;
    }

    private void AskForBlocks()
    {
        if (_candidates.Count == 0 || _coordinator.ThisNode.NowNs >= _context.DeadlineNs) return;
        var ahead = new ReadAhead { LimitRecords = _scan.LimitRecords };
        foreach (var partition in _candidates)
            ahead.AddRange(_coordinator.Reads.StoreOf(partition), _scan.Start, _scan.End);
        ahead.Run();
    }

    /// <summary>Writes the reply, or returns why there is none.</summary>
    private RequestFault? Read(ByteBuffer buffer)
    {
        if (_coordinator.IsStopping) return new(KvError.ShuttingDown, Failure.IsStopping);
        if (!_context.Sink.IsOpen) return new(KvError.Unavailable, Failure.ClientHasLeft);
        if (!HeapLimit.AdmitsClient(LikelyPageBytes)) return new(KvError.Overloaded, Failure.TooMuchWaits);
        if (_context.Sink.CapacityBytes < Math.Min(_scan.LimitBytes, LikelyPageBytes))
            return new(KvError.Overloaded, Failure.AnswersWait);
        if (!CachedAttempt.IsRunning) AskForBlocks();
        using var merge = new ScanMerge();
        foreach (var partition in _candidates)
        {
            // To open the first scan after many writes takes long, because it sorts their keys.
            if (_coordinator.ThisNode.NowNs >= _context.DeadlineNs)
            {
                return new(KvError.DeadlineExceeded,
                    "the scan found no record before its deadline: many scans wait on this node, its disk is slow, "
                    + "or much was written since the last scan");
            }

            NoteServed(partition, _coordinator.Reads.BaseNs(partition));
            merge.Add(_coordinator.Reads.OpenScan(partition, _scan.Start.Span, _scan.End.Span, ShowsOverlay));
        }

        var writer = new WireWriter(buffer);
        var end = AppendRecords(ref writer, merge);
        ScanReply.End(ref writer, Summary(end));
        writer.Complete();
        return null;
    }

    private PageEnd AppendRecords(ref WireWriter writer, ScanMerge merge)
    {
        var (filter, records, bytes, sought) = (_scan.Listing, 0, 0L, 0);
        var looksLeft = filter is null ? MaxVisitedRecords : MaxListedRecords;

        // On a slow disk, a short listing is better than none.
        var lateNs = (_coordinator.ThisNode.NowNs / 2) + (_context.DeadlineNs / 2);
        var wallMs = _coordinator.ThisNode.Clock.WallMs;
        while (merge.MoveNext())
        {
            CachedAttempt.Spend(StepBytes + merge.Key.Length);
            var info = merge.Info;
            if (!info.IsDead(ClusterTime.ExpiryMs(merge.LogTime, wallMs))
                && filter?.Admits(merge.Key, _scan.Prefix.Length) != false)
            {
                var common = filter is null ? default : filter.CommonPrefixOf(merge.Key, _scan.Prefix.Length);
                var omitsValue = _scan.KeysOnly || !common.IsEmpty;

                // A value that may not be in the page is not read. The first key is not counted, so that the largest
                // value fits into the largest page.
                var valueBytes = omitsValue ? 0 : merge.ValueBytes;
                if (bytes + valueBytes > _scan.LimitBytes)
                    return new PageEnd(More: true, merge.Key.ToArray(), IsTooLarge: records == 0);
                if (records == _scan.LimitRecords) return new PageEnd(More: true, merge.Key.ToArray());
                CachedAttempt.Spend(valueBytes);
                ScanReply.AppendRecord(
                    ref writer, merge.Key, omitsValue ? default : merge.Value, info.Revision.ToWire(),
                    info.ExpiresAtMs == 0 ? null : (ulong)info.ExpiresAtMs, info.Lease);
                bytes += merge.Key.Length + valueBytes;
                records++;
                if (!common.IsEmpty && !IsOver())
                {
                    var (steps, hasSought) = merge.Skip(common.ToArray(), _scan.End.Span);
                    CachedAttempt.Spend((long)steps * StepBytes);
                    if (!hasSought || ++sought > FreePrefixes) looksLeft -= steps;
                    continue;
                }
            }

            looksLeft--;
            if (IsOver()) return new PageEnd(More: true, merge.Key.ToArray());
        }

        return new PageEnd(More: false, []);

        bool IsOver() => looksLeft <= 0 || (filter is not null && _coordinator.ThisNode.NowNs >= lateNs);
    }

    private ScanPage Summary(in PageEnd end)
    {
        var isCurrent = !_scan.Consistency.MayBeStale();
        return new ScanPage
        {
            Records = [],
            More = end.More,
            Cursor = end.Cursor,
            IsTooLarge = end.IsTooLarge,
            Achieved = _scan.Consistency.AsAchieved(),
            Detached = _isDetached && !isCurrent,
            StalenessMs = isCurrent ? 0 : (ulong?)Staleness.BoundMs(_oldestBaseNs, _coordinator.ThisNode.Clock.BootTimeNs),
            Served = [new ScanServer(_coordinator.ThisNode.Self.Value, _served)],
        };
    }

    private void Fail(KvError code, string message)
    {
        _coordinator.ThisNode.NoteRefusal(code, message);
        _context.Reply(ErrorReply.Refusal(code, message, isWrite: false));
    }
}
