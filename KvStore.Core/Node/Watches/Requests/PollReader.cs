using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Watches.Requests;

/// <summary>Collects the reply to one poll. It blocks on the disk only for listings.</summary>
/// <remarks>
/// Each page of a listing is read from a new view. The changes up to that view come with it, so the pages before are brought to the same index. The listing
/// is then the state of the partition at the index of its last page.
/// </remarks>
internal sealed class PollReader(Coordinator coordinator, Feed feed, ReplyBudget budget, bool skipsListings)
{
    /// <summary>How many records the pages of a reply may look at, deleted ones included.</summary>
    private int _looksLeft = Limits.ScanRecords;

    private readonly long _wallMs = coordinator.ThisNode.Clock.WallMs;

    /// <param name="listings">The logs in which a listing begins.</param>
    public ChangesReply Read(FeedPosition[] positions, Dictionary<ushort, FeedLog>? listings)
    {
        var partitions = new List<PartitionChanges>();

        // A watcher that is always behind gets full replies. They begin at different partitions, so that none is left out for good.
        var start = (ulong)coordinator.ThisNode.NowNs * 0x9E3779B97F4A7C15 >> 40;
        var read = 0;
        for (; read < positions.Length && !budget.IsFull && _looksLeft > 0; read++)
        {
            var position = positions[(start + (ulong)read) % (ulong)positions.Length];
            if (NewsOf(position, listings?.GetValueOrDefault(position.Partition)) is { } news) partitions.Add(news);
        }

        return new ChangesReply
        {
            Node = coordinator.ThisNode.Self.Value,
            IsIncomplete = read < positions.Length,
            TimeMs = (ulong)_wallMs,
            Partitions = partitions,
            ClusterId = coordinator.ThisNode.Topology.ClusterId,
        };
    }

    private PartitionChanges? NewsOf(in FeedPosition position, FeedLog? begun)
    {
        var partition = new PartitionId(position.Partition);
        if ((begun ?? feed.LogAfter(position)) is not { } log) return Elsewhere(partition);
        if (begun is not null || position.IsListing)
            return (feed.IsKey || skipsListings ? ReadKey(log, position) : ReadPage(log, position, isFirst: begun is not null)) ?? Elsewhere(partition);

        // The time is read first, because a change before it may have prolonged a record.
        var timeMs = TimeMs(coordinator.Reads.StoreOf(partition)?.Applied.LogTime ?? 0);
        var changes = new List<KeyChange>();
        if (feed.Copy(log, position, through: null, budget, changes, out var isBehind) is not { } index) return Elsewhere(partition);
        return changes.Count == 0 && !isBehind && timeMs == (ulong)_wallMs ? null
            : new PartitionChanges { Position = position with { Index = index }, TimeMs = isBehind ? 0 : timeMs, Changes = changes };
    }

    /// <summary>Lists a single key, or none. A get needs no sorted memtable, as a scan does.</summary>
    private PartitionChanges? ReadKey(FeedLog log, in FeedPosition asked)
    {
        using var view = coordinator.Reads.PinAny(new PartitionId(asked.Partition));
        var position = log.PositionAt(view.ReadIndex.Value);
        if (feed.LogAfter(position) is null) return null;
        var (changes, timeMs) = (new List<KeyChange>(), TimeMs(view.LogTime));
        if (!skipsListings
            && view.Find(feed.Prefix.Span, includeOverlay: false, budget.KeysOnly ? 0 : int.MaxValue, out var info, out var value) != Lookup.Absent
            && !info.IsDead((long)timeMs)
            && !budget.TryAdd(changes, [ReplicaFeeds.ChangeOf(ChangeKind.Put, feed.Prefix.Span, value, info)])) return null;
        return new PartitionChanges { Position = position, BeginsListing = true, TimeMs = timeMs, Changes = changes };
    }

    /// <summary>Returns null if the log has ended. It is checked after the view is pinned, so the view is not that of a snapshot.</summary>
    private PartitionChanges? ReadPage(FeedLog log, in FeedPosition asked, bool isFirst)
    {
        var start = isFirst ? feed.Prefix.Span : asked.NextKey;
        using var scan = coordinator.Reads.OpenScan(new PartitionId(asked.Partition), start, ScanRange.SuccessorOf(feed.Prefix.Span), showsOverlay: false);
        var position = isFirst ? log.PositionAt(scan.ReadIndex.Value) : asked;
        var changes = new List<KeyChange>();
        if (feed.Copy(log, position, scan.ReadIndex.Value, budget, changes, out var isBehind) is not { } index) return null;
        var timeMs = TimeMs(scan.LogTime);
        return new PartitionChanges
        {
            Position = position with { Index = index, NextKey = isBehind ? asked.NextKey : AddRecords(scan, timeMs, changes) },
            BeginsListing = isFirst,
            TimeMs = isBehind ? 0 : timeMs,
            Changes = changes,
        };
    }

    /// <summary>Returns the first key that is not in the page, or null at the end.</summary>
    private byte[]? AddRecords(PartitionScan scan, ulong timeMs, List<KeyChange> changes)
    {
        while (scan.MoveNext())
        {
            if (_looksLeft-- <= 0) return scan.Key.ToArray();
            if (scan.Info.IsDead((long)timeMs)) continue;

            // A value that does not fit is not read.
            if (!budget.Fits(budget.KeysOnly ? 0 : scan.ValueBytes)
                || !budget.TryAdd(changes, [ReplicaFeeds.ChangeOf(ChangeKind.Put, scan.Key, budget.KeysOnly ? default : scan.Value, scan.Info)]))
                return scan.Key.ToArray();
        }

        return null;
    }

    private ulong TimeMs(ulong logTime) => (ulong)ClusterTime.ExpiryMs(logTime, _wallMs);

    private PartitionChanges Elsewhere(PartitionId partition) =>
        new() { Position = new FeedPosition(partition.Value), IsElsewhere = true, Primary = coordinator.Heartbeats.LeaderHint(partition).Value };
}
