using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Tells a busy disk from a bad one. It is a pure state machine: each heartbeat gives it a <see cref="LoadSample"/>,
/// and gets a <see cref="LoadState"/>. The scripts in KvStore.Tests/Golden/load have a story for each rule.
/// </summary>
/// <remarks>
/// Load and a fault both make syncs slow, but they need opposite remedies. Primaries must leave a bad disk. They must
/// stay on a busy one, because the load would follow them, and each election would wait behind it.
/// <para>
/// The detector is part of a loop. Admission derives the wait that it allows from <see cref="LoadState.BaseWriteNs"/>.
/// Its queues mark this node as congested in the next samples, and its refusals do so on the peers. That mark has
/// two effects. The disk counts as saturated, so it may take longer before it counts as bad. And the base time cannot
/// rise while there is a queue, so a queue never justifies a longer one. <see cref="DistanceProbe"/> does the same for
/// the queue of a link.
/// </para>
/// </remarks>
internal sealed class LoadDetector
{
    /// <summary>A healthy disk that is not saturated syncs faster than this.</summary>
    public const long SlowSyncNs = 500_000_000;

    /// <summary>A symptom counts for this long. Otherwise the state would change with every sync.</summary>
    public const long RememberedNs = 10_000_000_000;

    /// <summary>
    /// On a saturated disk, full batches compete with flush and compaction, and a sync may take this long. So
    /// saturation also outlasts its cause by this time.
    /// </summary>
    private const long SaturatedSyncNs = 2_000_000_000;

    /// <summary>One full batch of the WAL. More than one is a queue, and more than two are a backlog.</summary>
    private const long BatchBytes = 1 << 20;

    /// <summary>On a narrow disk, admission keeps the queue below two batches. This age then shows a backlog.</summary>
    private const long BacklogAgeNs = 100_000_000;

    /// <summary>One sync that ended a longer stall says little about the next one.</summary>
    private const long MaxSyncNs = 30_000_000_000;

    /// <summary>Even on a saturated disk, flush or compaction writes something in this time.</summary>
    private const long HungFlushNs = 5_000_000_000;

    private readonly SlowerDiskDetector _slowerDisk = new();
    private readonly DistanceProbe _distance = new();
    private long _backlogUntilNs;
    private long _congestedUntilNs;
    private long _baseWriteNs;
    private long _lastWaitNs;
    private long _tableBytes;
    private (DiskState State, long UntilNs) _symptom;

    /// <summary>The wait for the last sync if it was slow, or 0. Slow syncs are too rare for a window.</summary>
    private long _slowSyncNs;

    /// <summary>The last progress of flush or compaction while writes wait for them. Null if none wait.</summary>
    private (long TableBytes, long AtNs)? _progress;

    public LoadState Next(in LoadSample sample)
    {
        var isAnyCongested = sample.IsCongested || sample.IsPeerOverloaded;
        if (isAnyCongested) _congestedUntilNs = sample.NowNs + SaturatedSyncNs;
        TrackBacklog(sample, isAnyCongested);
        var hasBacklog = sample.NowNs < _backlogUntilNs;
        var isSaturated = hasBacklog || sample.NowNs < _congestedUntilNs;

        TrackSyncs(sample, isSaturated ? SaturatedSyncNs : SlowSyncNs);
        TrackFlushes(sample);
        _slowerDisk.Add(sample, isAnyCongested);
        var syncNs = Math.Max(sample.MinSyncNs, _slowSyncNs);
        var roundTripNs = OfQuorum(sample, peer => peer.RoundTripNs);
        var distanceNs = _distance.Next(roundTripNs, sample.NowNs);
        var followerNs = OfQuorum(sample, peer => peer.SyncNs + peer.RoundTripNs) - (roundTripNs - distanceNs);
        var nearestNs = sample.LivePeers.Select(peer => peer.RoundTripNs).Where(ns => ns > 0).DefaultIfEmpty().Min();

        // The sync times of a saturated disk include the device's queue. If the disk has really become slower, the
        // refusals shorten the queue, and then its time counts again.
        var measuredNs = Math.Max(syncNs, followerNs);
        if (isSaturated) measuredNs /= 2;
        var hasQueue = sample.QueueBytes > BatchBytes || sample.HasFlushDebt;
        _baseWriteNs = isAnyCongested && hasQueue ? Math.Min(measuredNs, _baseWriteNs) : measuredNs;
        return new LoadState
        {
            Disk = sample.NowNs < _symptom.UntilNs ? _symptom.State
                : _slowerDisk.IsSlower ? DiskState.Slower
                : DiskState.Healthy,
            IsSaturated = isSaturated,
            HasDiskBacklog = hasBacklog,
            SyncNs = syncNs,
            BaseWriteNs = _baseWriteNs,
            RoundTripNs = Math.Min(nearestNs, distanceNs > 0 ? distanceNs : _distance.MaxPlausibleNs),
            IsProbing = _distance.IsProbing,
            WriteRateLimits = WriteRateLimits(sample),
        };
    }

    /// <summary>Returns the time of the slowest peer that a quorum may need. Each quorum can do without one.</summary>
    private static long OfQuorum(in LoadSample sample, Func<PeerLoad, long> time) =>
        sample.LivePeers.Select(time).OrderDescending().Take(sample.IsPeerDown ? 1 : 2).LastOrDefault();

    private static Dictionary<NodeId, long> WriteRateLimits(in LoadSample sample)
    {
        var limits = sample.LivePeers.Where(peer => peer.WriteRateLimit > 0)
            .ToDictionary(peer => peer.Id, peer => peer.WriteRateLimit);
        if (sample.WriteRateLimit > 0) limits[sample.Self] = sample.WriteRateLimit;
        return limits;
    }

    private void TrackBacklog(in LoadSample sample, bool isAnyCongested)
    {
        // A narrow disk is busy before any shard is congested, and its flush outlasts the load.
        var isFlushing = sample.HasFlushDebt && sample.TableBytes != _tableBytes;
        _tableBytes = sample.TableBytes;
        var isBusy = isAnyCongested || isFlushing || sample.QueueBytes > BatchBytes / 2;
        var isNarrow = isBusy && sample.QueueAgeNs > BacklogAgeNs;
        if (sample.QueueBytes <= 2 * BatchBytes && !isNarrow) return;

        // A flush follows a large backlog, and keeps the disk busy for longer.
        var lastsNs = sample.QueueBytes > 8 * BatchBytes ? 3 * SaturatedSyncNs : SaturatedSyncNs;
        _backlogUntilNs = Math.Max(_backlogUntilNs, sample.NowNs + lastsNs);
    }

    private void TrackSyncs(in LoadSample sample, long slowNs)
    {
        if (sample.DiskWaitNs > slowNs) _symptom = (DiskState.SlowSync, sample.NowNs + RememberedNs);
        if (sample.HasSynced) _slowSyncNs = _lastWaitNs > slowNs ? Math.Min(_lastWaitNs, MaxSyncNs) : 0;
        _lastWaitNs = sample.DiskWaitNs;
    }

    /// <summary>A write stall keeps entries out of the WAL, whose syncs look healthy while table writes hang.</summary>
    private void TrackFlushes(in LoadSample sample)
    {
        // A rate limit would postpone the stall, and so hide the hang.
        if (!sample.HasWriteStall && sample.WriteRateLimit == 0) _progress = null;
        else if (sample.TableBytes != _progress?.TableBytes) _progress = (sample.TableBytes, sample.NowNs);
        if (sample.NowNs - _progress?.AtNs > HungFlushNs) _symptom = (DiskState.HungFlush, sample.NowNs + RememberedNs);
    }
}
