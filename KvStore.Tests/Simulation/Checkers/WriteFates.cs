using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>What has become of an acknowledged write in the end.</summary>
internal enum WriteFate
{
    /// <summary>Its key is as it left it.</summary>
    Present,

    /// <summary>A later write took its place, and can have known it.</summary>
    Overwritten,

    /// <summary>A write that had timed out before arrived after it, and took its place.</summary>
    OverwrittenLate,

    /// <summary>It lost, and the journal of conflicts has it with its value.</summary>
    InJournal,

    /// <summary>Only one disk had it, and that one is lost.</summary>
    LostWithDisk,

    /// <summary>It is gone without a trace.</summary>
    Missing,
}

/// <summary>Looks for acknowledged writes in what the replicas hold in the end. Only clients' answers say what came before what.</summary>
internal sealed class WriteFates
{
    private readonly ObservedHistory _history;
    private readonly Dictionary<ushort, ReplicaContent> _newest;
    private readonly ILookup<string, LostWrite> _journal;

    /// <summary>The writes whose place in the log another primary took, or that never had one.</summary>
    private readonly HashSet<ObservedWrite> _cut;

    public WriteFates(ObservedHistory history)
    {
        _history = history;
        _newest = history.Replicas.GroupBy(replica => replica.Partition).ToDictionary(g => g.Key, g => g.MaxBy(replica => replica.Applied)!);
        _journal = _newest.Values.SelectMany(replica => replica.Journal).ToLookup(lost => lost.Key);
        _cut = DurabilityCheck.CutFastWrites(history).ToHashSet<ObservedWrite>(ReferenceEqualityComparer.Instance);
    }

    /// <summary>The fates of all acknowledged writes to partitions that were read in the end.</summary>
    public IEnumerable<(ObservedWrite Write, WriteFate Fate)> All =>
        _history.Writes.Where(write => write.IsApplied && _newest.ContainsKey(write.Partition)).Select(write => (write, Of(write)));

    /// <summary>Describes what is stored of a write's key, and the writes of that key that were not answered.</summary>
    public string EvidenceOf(ObservedWrite write) => string.Join("\n  ", (IEnumerable<string>)
    [
        $"record: {_newest[write.Partition].Records.GetValueOrDefault(write.Key)}",
        .. _journal[write.Key].Select(lost => $"journal: {lost}"),
        .. _history.WritesByKey[write.Key].Where(other => other.Outcome == Outcome.Unknown).Select(other => $"unknown: {other}"),
    ]);

    private WriteFate Of(ObservedWrite write)
    {
        var record = _newest[write.Partition].Records.GetValueOrDefault(write.Key);
        if (IsShownBy(record, write)) return WriteFate.Present;
        if (!write.IsStrong && IsInJournal(write)) return WriteFate.InJournal;
        var isCut = _cut.Contains(write);
        if (isCut ? IsReplaced(write) || (record is null && _history.MayBeGone(write)) : DurabilityCheck.IsKept(write, record, _history, out _))
            return WriteFate.Overwritten;
        if (isCut && (IsLate(record, write) || _journal[write.Key].Any(lost => IsLate(lost, write)))) return WriteFate.OverwrittenLate;
        return write.IsStrong || _history.Survivors.Contains(write.Revision.Node) ? WriteFate.Missing : WriteFate.LostWithDisk;
    }

    private static bool IsShownBy(ReplicaRecord? record, ObservedWrite write)
    {
        if (record is null or { IsTombstone: true }) return write.Value is null;
        return record.Value == write.Value || (write.Expires && record.Version == write.Version);
    }

    /// <summary>A merge puts back the time of a write whose clock ran ahead.</summary>
    private bool IsInJournal(ObservedWrite write) =>
        _journal[write.Key].Any(lost => lost.Value == write.Value && lost.Node == write.Revision.Node && lost.Ticks <= write.Revision.Ticks);

    /// <summary>Whether a client may have known a write that only its own node had at first, and have written the key later.</summary>
    private bool IsReplaced(ObservedWrite write)
    {
        var sharedNs = _history.MayBeSharedFromNs(write);
        return _history.WritesByKey[write.Key].Any(other =>
            !ReferenceEquals(other, write) && other.Outcome != Outcome.NotApplied && (other.CompletedNs >= sharedNs || IsLaterOnItsNode(other, write)));
    }

    /// <summary>
    /// Whether the record is of a write that its client had given up. A node that was paused takes requests that came meanwhile, and gives them the time of
    /// that moment.
    /// </summary>
    private bool IsLate(ReplicaRecord? record, ObservedWrite write) => record is { IsTombstone: false } && record.Revision.Ticks > write.Revision.Ticks
        && _history.WritesByKey[write.Key].Any(other => other.Outcome == Outcome.Unknown && other.Value == record.Value);

    /// <summary>Whether such a write has replaced a detached one on its node, and has then lost the merge.</summary>
    private bool IsLate(LostWrite lost, ObservedWrite write) => write.IsDetached && lost.Node == write.Revision.Node && lost.Ticks > write.Revision.Ticks
        && _history.WritesByValue[(write.Key, lost.Value)].Any(other => other is { IsStrong: false, Outcome: Outcome.Unknown });

    /// <summary>The node of an unanswered write is unknown.</summary>
    private static bool IsLaterOnItsNode(ObservedWrite other, ObservedWrite write) => !other.IsStrong
        && (other.IsApplied ? other.Revision.Node == write.Revision.Node && other.Revision.Ticks > write.Revision.Ticks : other.CompletedNs >= write.InvokedNs);
}
