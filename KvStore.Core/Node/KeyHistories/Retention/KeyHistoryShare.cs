using KvStore.Core.Node.KeyHistories.Replicas;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Retention;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.KeyHistories.Retention;

/// <summary>Decides by how much the key histories of a partition must shrink.</summary>
/// <remarks>
/// The partitions that a node leads share its limit. <see cref="ReturnedChanges"/> do not count, up to half of a
/// partition's size. Otherwise a rollback would evict the values that it still needs, or needs for a repeat.
/// </remarks>
internal sealed class KeyHistoryShare(NodeContext context, HistoryLimit limits, ReplicaMap replicaMap, LocalReplica led)
{
    private readonly SystemUsage _usage = led.Status.Usage;
    private long _bytes;

    /// <summary>The size at the last search for returned changes.</summary>
    private long _searchedBytes;

    private long Counted => _bytes - _usage.ReturnedBytes;

    /// <summary>Returns how many bytes must go, and logs why. It may block on the disk.</summary>
    public (long Ordinary, long Manual) ExcessIn(in ReadView system)
    {
        var others = replicaMap.All.Where(held => held.Id != led.Id && held.Status.Role == RaftRole.Leader)
            .Select(held => held.Status.Usage).ToList();
        List<SystemUsage> all = [_usage, .. others];
        var total = all.Sum(usage => usage.KeyHistoryBytes + usage.LargeValueBytes);
        var ofDisks = limits.OfDisks(total, [.. limits.Reports.Select(report => (long)report.Usage.KeyHistoryBytes)]);
        var limit = _usage.KeyHistoryLimit = Math.Min(context.Options.HistoryBytes, ofDisks);
        var budget = new KeyHistoryBudget(limit, all);
        ShedLargeValues(budget, all);
        var excess = (
            Ordinary: OrdinaryExcess(system, others, budget.OrdinaryRoom, ofDisks),
            Manual: ManualExcess(all, budget.ManualRoom));
        if (excess == default) return excess;
        var which = excess.Ordinary > 0 ? "key histories" : "histories of manual changes";
        context.Log.Warn($"partition {led.Id.Value}: the {which} lose their oldest changes, because {limits.ReasonFor(limit)}");
        return excess;
    }

    /// <summary>Tells each partition with the oldest large values to drop them.</summary>
    private void ShedLargeValues(KeyHistoryBudget budget, List<SystemUsage> all)
    {
        var cutoffMs = budget.LargeCutoffMs();
        foreach (var usage in all)
            if (Array.Exists(usage.LargeValues, value => value.ReplacedMs <= cutoffMs)) usage.LargeCutoffMs = cutoffMs;
        if (_usage.LargeCutoffMs == 0) return;
        context.Log.Warn($"partition {led.Id.Value}: the key histories lose their oldest large values, because "
            + limits.ReasonFor(_usage.KeyHistoryLimit));
    }

    private long ManualExcess(List<SystemUsage> all, long room)
    {
        var share = HistorySpace.ShareOf(all.Select(usage => usage.ManualHistoryBytes), room);
        return _usage.ManualHistoryBytes <= share ? 0
            : _usage.ManualHistoryBytes - KeyHistoryBudget.TrimmedSizeOf(share);
    }

    private long OrdinaryExcess(in ReadView system, List<SystemUsage> others, long limit, long ofDisks)
    {
        var bytes = _usage.OrdinaryHistoryBytes;

        // A trim may have dropped returned changes or their originals. Assume that it has, until the next search.
        _usage.ReturnedBytes = Math.Clamp(_usage.ReturnedBytes + Math.Min(0, bytes - _bytes), 0, bytes / 2);
        _bytes = bytes;
        var total = bytes + others.Sum(other => other.OrdinaryHistoryBytes);
        if (total <= limit) _usage.CountedBytes = Counted;
        else if (Counted > ShareOf(limit) || Math.Abs(bytes - _searchedBytes) > _searchedBytes / 8) Search(system);

        var (share, floor) = (ShareOf(limit), ShareOf(HistorySpace.MinBytes));
        var isReduced = _usage.KeyHistoryLimit < context.Options.HistoryBytes;
        _usage.IsKeyHistoryReduced = isReduced && Counted > share * 3 / 4;

        // A rollback uses about four bytes of disk for each byte that it restores. That lowers the limit of the disks
        // by half a byte, so twice the remaining room can return.
        var onDisks = Counted <= floor ? long.MaxValue : 2 * (ShareOf(ofDisks) - Counted);
        var returningRoom = Math.Min((2 * share) - bytes, onDisks);
        _usage.KeyHistoryRoom = new HistoryRoom(Math.Max(0, share - Counted), Math.Max(0, returningRoom));
        if (Counted <= share) return 0;
        return Counted - Math.Max(KeyHistoryBudget.TrimmedSizeOf(share), isReduced ? floor : 0);

        long ShareOf(long all) => HistorySpace.ShareOf(
            others.Select(other => Math.Min(other.CountedBytes, other.OrdinaryHistoryBytes)).Append(Counted), all);
    }

    private void Search(in ReadView system)
    {
        _usage.ReturnedBytes = Math.Min(ReturnedChanges.BytesIn(system), _bytes / 2);
        _usage.CountedBytes = Counted;
        _searchedBytes = _bytes;
    }
}
