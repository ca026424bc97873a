using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// What clients saw of a run, key by key, and what was on the replicas in the end: all that the checkers look at.
/// </summary>
internal sealed class ObservedHistory
{
    /// <summary>A fast write nearly always reaches another node within this time.</summary>
    private const long SpreadsWithinNs = 200_000_000;

    private ILookup<string, ObservedWrite>? _writesByKey;
    private ILookup<(string Key, string? Value), ObservedWrite>? _writesByValue;
    private HashSet<string>? _expiringKeys;
    private HashSet<(ushort Partition, RecordVersion Version)>? _committed;
    private Dictionary<ushort, WriteLog>? _logs;
    private Dictionary<string, WriteLog>? _logsByKey;

    public required IReadOnlyList<ObservedWrite> Writes { get; init; }

    /// <summary>Answered reads only.</summary>
    public required IReadOnlyList<ObservedRead> Reads { get; init; }

    /// <summary>Errors that reads were answered with.</summary>
    public IReadOnlyList<ObservedReadError> ReadErrors { get; init; } = [];

    /// <summary>Pages of scans; what they say of each key is among the reads.</summary>
    public IReadOnlyList<ObservedPage> Pages { get; init; } = [];

    /// <summary>When each process of a node began.</summary>
    public IReadOnlyList<(ushort Node, long AtNs)> Starts { get; init; } = [];

    /// <summary>How far the nodes may have been from the time at most; null if nothing can be said.</summary>
    public long? ClockErrorMs { get; init; } = 0;

    /// <summary>Sampled every 10 ms.</summary>
    public IReadOnlyList<ClockTie> Ties { get; init; } = [];

    /// <summary>Nothing was done to nodes, disks, clocks and network. But members may have come and gone, and partitions may have moved.</summary>
    public bool IsFaultless { get; init; }

    /// <summary>
    /// The merges of fast writes that had no place in the log, or had lost it, by partition, node and time. Null if the run did not observe merges.
    /// </summary>
    public IReadOnlyDictionary<(ushort Partition, ushort Node, ulong Ticks), ObservedMerge>? Merges { get; init; }

    /// <summary>The known periods in which nodes were down or cut off.</summary>
    public IReadOnlyList<Absence> Absences { get; init; } = [];

    /// <summary>
    /// The nodes that run in the end, and have had their disks all the time; and those that were removed, and have handed over their fast writes.
    /// </summary>
    public IReadOnlySet<ushort> Survivors { get; init; } = new HashSet<ushort>();

    /// <summary>Replicas drop what is dead during the run. Then nothing tells of a deletion any more.</summary>
    public bool DropsDead { get; init; }

    /// <summary>The final content of every replica; empty if the run did not get so far.</summary>
    public IReadOnlyList<ReplicaContent> Replicas { get; init; } = [];

    public ILookup<string, ObservedWrite> WritesByKey => _writesByKey ??= Writes.OrderBy(w => w.InvokedNs).ToLookup(w => w.Key);

    /// <summary>The writes by key and value. Each put has its own value, and the deletes of a key share one group.</summary>
    public ILookup<(string Key, string? Value), ObservedWrite> WritesByValue => _writesByValue ??= Writes.ToLookup(w => (w.Key, w.Value));

    /// <summary>Keys of which a record may have expired.</summary>
    public IReadOnlySet<string> ExpiringKeys => _expiringKeys ??= [.. Writes.Where(w => w.Expires).Select(w => w.Key)];

    /// <summary>
    /// The versions of entries that are known to be committed: a strong write was acknowledged, a quorum read saw it, or it is there in the end.
    /// </summary>
    public IReadOnlySet<(ushort Partition, RecordVersion Version)> CommittedVersions => _committed ??= FindCommitted();

    /// <summary>Whether an entry is known to be committed. An acknowledged fast write of which this is not known may have been cut by a new leader.</summary>
    public bool IsCommitted(ushort partition, RecordVersion version) => CommittedVersions.Contains((partition, version));

    public bool IsCommitted(ObservedWrite write) => write.IsApplied && IsCommitted(write.Partition, write.Version);

    /// <summary>Whether an acknowledged write may lose its place in the log, or never had one. When it is merged, it gets another one.</summary>
    public bool MayMove(ObservedWrite write) => write is { IsApplied: true, IsStrong: false } && !IsCommitted(write);

    /// <summary>Returns the writes of a partition that are known to be committed.</summary>
    public WriteLog CommittedWritesOf(ushort partition) => (_logs ??= LogsBy(w => w.Partition)).GetValueOrDefault(partition, WriteLog.Empty);

    /// <summary>Returns the writes of a key that are known to be committed.</summary>
    public WriteLog CommittedWritesOf(string key) => (_logsByKey ??= LogsBy(w => w.Key)).GetValueOrDefault(key, WriteLog.Empty);

    /// <summary>
    /// Whether the record seen at a version may have come there by a merge: a fast write of the key was acknowledged at another version, or at an unknown one.
    /// A merged record keeps the time of the write, which is older than that of its neighbours in the log.
    /// </summary>
    public bool MayBeMerged(string key, string? value, RecordVersion version) =>
        WritesByValue[(key, value)].Any(w => !w.IsStrong && w.Outcome != Outcome.NotApplied && (!w.IsApplied || w.Version != version || version.IsNone));

    /// <summary>Whether nothing need be left of an acknowledged write, because it or a later one deleted the key, or wrote what expires.</summary>
    public bool MayBeGone(ObservedWrite write) => DropsDead && WritesByKey[write.Key].Any(w =>
        IsPerishable(w) && (w == write || !w.IsApplied || w.Version > write.Version || MayMove(w) || MayMove(write)));

    /// <summary>Whether a read may find nothing, and not even a deletion, although there was a record before.</summary>
    public bool MayBeGone(ObservedRead read) =>
        DropsDead && read.Value is null && read.Revision.IsNone && WritesByKey[read.Key].Any(w => IsPerishable(w) && w.InvokedNs <= read.CompletedNs);

    /// <summary>
    /// When another node can have got a fast write at the earliest that only its own node had. If this was parted from the others then, or moments later, that
    /// is the end of this time.
    /// </summary>
    public long MayBeSharedFromNs(ObservedWrite write) => Absences
        .Where(absence => absence.Node == write.Revision.Node && absence.FromNs <= write.CompletedNs + SpreadsWithinNs && write.CompletedNs <= absence.UntilNs)
        .Select(absence => absence.UntilNs).DefaultIfEmpty(write.CompletedNs).Max();

    private static bool IsPerishable(ObservedWrite write) => (write.Value is null || write.Expires) && write.Outcome != Outcome.NotApplied;

    private Dictionary<T, WriteLog> LogsBy<T>(Func<ObservedWrite, T> by)
        where T : notnull => Writes.Where(IsCommitted).GroupBy(by).ToDictionary(g => g.Key, g => new WriteLog(g));

    private HashSet<(ushort Partition, RecordVersion Version)> FindCommitted() =>
    [
        .. Writes.Where(w => w.IsApplied && w.IsStrong).Select(w => (w.Partition, w.Version)),
        .. Writes.Where(w => w.Error == KvError.ConditionFailed && !w.Version.IsNone).Select(w => (w.Partition, w.Version)),
        .. Writes.Where(w => w.IsApplied && w.Condition.Kind is ConditionKind.IfVersion or ConditionKind.IfRevision)
        .Select(w => (w.Partition, RecordVersion.Of(w.Condition.Revision))),
        .. Reads.Where(r => r.IsQuorum && !r.Version.IsNone).Select(r => (r.Partition, r.Version)),
        .. Replicas.SelectMany(replica => replica.Records.Values.Select(record => (replica.Partition, record.Version))),
    ];
}
