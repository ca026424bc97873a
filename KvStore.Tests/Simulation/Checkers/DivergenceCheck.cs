using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// An acknowledged fast write that another primary's log had cut comes back by a merge, or is in the journal of conflicts. None takes the place of a write
/// that went through a later primary, because its own cannot have known that. If the run did not observe the merges, only what clients were told decides.
/// </summary>
internal sealed class DivergenceCheck : IHistoryCheck
{
    /// <summary>The journal keeps a conflict for so long after its merge.</summary>
    private const long JournalMs = 30 * 86_400_000L;

    public string Name => "divergence";

    public IEnumerable<string> Check(ObservedHistory history) => Lost(history).Concat(Blind(history));

    private static IEnumerable<string> Lost(ObservedHistory history)
    {
        if (history.Merges is not { } merges)
        {
            var fates = new WriteFates(history);
            foreach (var (write, _) in fates.All.Where(each => each is { Write.IsStrong: false, Fate: WriteFate.Missing }))
                yield return $"gone without a trace: {write}\n  {fates.EvidenceOf(write)}";
            yield break;
        }

        var newest = history.Replicas.GroupBy(replica => replica.Partition).ToDictionary(g => g.Key, g => g.MaxBy(replica => replica.Applied)!);
        foreach (var write in DurabilityCheck.CutFastWrites(history)
            .Where(write => history.Survivors.Contains(write.Revision.Node) && newest.ContainsKey(write.Partition)))
        {
            var end = newest[write.Partition];
            if (end.Journal.Contains(new LostWrite(write.Key, write.Revision.Node, write.Revision.Ticks, write.Value))) continue;
            var record = end.Records.GetValueOrDefault(write.Key);
            if (!merges.TryGetValue((write.Partition, write.Revision.Node, write.Revision.Ticks), out var merge))
            {
                if (!IsReplaced(write, history)) yield return $"never merged; there is {Describe(record)}: {write}";
            }
            else if (!write.Expires && end.TimeMs < merge.TimeMs + JournalMs
                && (record is null ? !history.MayBeGone(write) : record.Version.Index < merge.At.Index))
                yield return $"merged at {merge.At}, and gone without a trace; there is {Describe(record)}: {write}";
        }
    }

    /// <summary>
    /// Without a primary, a later write of the same node takes the place of an earlier one of its key. The time of an unanswered write is unknown.
    /// </summary>
    private static bool IsReplaced(ObservedWrite write, ObservedHistory history) => write.IsDetached && history.WritesByKey[write.Key].Any(w =>
        w != write && !w.IsStrong
            && (w.Outcome == Outcome.Unknown || (w.IsDetached && w.Revision.Node == write.Revision.Node && w.Revision.Ticks > write.Revision.Ticks)));

    /// <summary>Looks at what quorum reads and the last records show of merged writes.</summary>
    private static IEnumerable<string> Blind(ObservedHistory history)
    {
        var fast = history.Writes.Where(w => w is { IsStrong: false, IsApplied: true, Value: not null }).ToDictionary(w => (w.Key, w.Value!));
        var seen = history.Reads.Where(r => r.IsQuorum && r.Value is not null).Select(r => (r.Key, Value: r.Value!, r.Version))
            .Concat(history.Replicas.SelectMany(
            replica => replica.Records.Where(r => !r.Value.IsTombstone).Select(r => (r.Key, r.Value.Value, r.Value.Version))));
        foreach (var (key, value, version) in seen.Distinct())
        {
            if (!fast.TryGetValue((key, value), out var write) || write.Version == version) continue;
            if (write.IsDetached)
            {
                if (BlindTo(write, key, version, history) is { } unknown)
                    yield return $"merged at {version} over a write that it had not seen:\n  {write}\n  {unknown}";
                continue;
            }

            var log = history.CommittedWritesOf(key);
            for (var i = log.CountThrough(version.Index) - 1; i >= 0 && log[i].Version.Term > write.Version.Term; i--)
                if (log[i].Version.Index < version.Index) yield return $"merged at {version} over a write that it cannot have known:\n  {write}\n  {log[i]}";
        }
    }

    /// <summary>
    /// A write that a primary took behind what the author of a detached one had seen. The author has always seen its own fast ones, and with them what they
    /// replaced.
    /// </summary>
    private static ObservedWrite? BlindTo(ObservedWrite write, string key, RecordVersion version, ObservedHistory history)
    {
        var log = history.CommittedWritesOf(key);
        for (var i = log.CountThrough(version.Index) - 1; i >= 0; i--)
        {
            if (log[i].Version.Index >= version.Index) continue;
            if (history.WritesByKey[key].Any(fast => IsOwnAtOrBehind(fast, log[i], write))) return null;
            if (IsUnseen(log[i], write, history)) return log[i];
        }

        return null;
    }

    /// <summary>
    /// Whether the author of a detached write may have logged a fast one in the place of <paramref name="logged"/>, or behind it. The merge can replace that
    /// one before any client reads it, so it need not be known to be committed.
    /// </summary>
    private static bool IsOwnAtOrBehind(ObservedWrite fast, ObservedWrite logged, ObservedWrite write) => !fast.IsStrong && fast.Outcome switch
    {
        Outcome.Applied => fast.Revision.Node == write.Revision.Node && fast.Version.Term >= logged.Version.Term && fast.Version.Index >= logged.Version.Index,
        Outcome.Unknown => logged.Revision.Node == write.Revision.Node && fast.CompletedNs >= logged.InvokedNs && fast.InvokedNs <= write.CompletedNs,
        _ => false,
    };

    /// <summary>Whether the author of a detached write cannot have known one that a primary took.</summary>
    private static bool IsUnseen(ObservedWrite logged, ObservedWrite write, ObservedHistory history) => history.Merges is { } merges
        ? merges.TryGetValue((write.Partition, write.Revision.Node, write.Revision.Ticks), out var merge) && logged.Version.Index > merge.Seen
        : history.Absences.Any(absence => absence.Node == write.Revision.Node && absence.FromNs < logged.InvokedNs && absence.FromNs <= write.InvokedNs
            && write.CompletedNs <= absence.UntilNs);

    private static string Describe(ReplicaRecord? record) =>
        record is null ? "nothing" : $"{(record.IsTombstone ? "a tombstone" : Shown.Value(record.Value))} @{record.Revision}";
}
