namespace KvStore.Core.Primitives;

/// <summary>A member of the cluster. The number comes from `cluster init` or join, starts at 1, and is never used again. 0 means "no node".</summary>
internal readonly record struct NodeId(ushort Value) : IComparable<NodeId>
{
    public bool IsNone => Value == 0;

    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    public override string ToString() => $"n{Value}";
}

/// <summary>One of the P partitions of the key space, 0 to P-1 (P is at most 4,096).</summary>
internal readonly record struct PartitionId(ushort Value) : IComparable<PartitionId>
{
    public int CompareTo(PartitionId other) => Value.CompareTo(other.Value);

    public override string ToString() => $"p{Value}";
}

/// <summary>A Raft term (Ongaro, "In Search of an Understandable Consensus Algorithm", section 5.1). 0 means "before any election".</summary>
internal readonly record struct Term(ulong Value) : IComparable<Term>
{
    public static readonly Term Zero;

    public Term Next => new(Value + 1);

    public int CompareTo(Term other) => Value.CompareTo(other.Value);

    public static bool operator <(Term a, Term b) => a.Value < b.Value;

    public static bool operator >(Term a, Term b) => a.Value > b.Value;

    public static bool operator <=(Term a, Term b) => a.Value <= b.Value;

    public static bool operator >=(Term a, Term b) => a.Value >= b.Value;

    public override string ToString() => Value.ToString();
}

/// <summary>A position in one partition's log. The first entry has index 1. 0 means "before the log".</summary>
internal readonly record struct LogIndex(ulong Value) : IComparable<LogIndex>
{
    /// <summary>More entries than a partition gets between two forced recoveries. Each continues at a later multiple of this.</summary>
    internal const ulong PerRecovery = 1UL << 40;

    public static readonly LogIndex Zero;

    public LogIndex Next => new(Value + 1);

    public LogIndex Previous => new(Value - 1);

    /// <summary>The number of the last forced recovery before this entry, or 0.</summary>
    internal ulong Recoveries => Value / PerRecovery;

    public int CompareTo(LogIndex other) => Value.CompareTo(other.Value);

    public static LogIndex Min(LogIndex a, LogIndex b) => a.Value <= b.Value ? a : b;

    public static LogIndex Max(LogIndex a, LogIndex b) => a.Value >= b.Value ? a : b;

    public static LogIndex operator +(LogIndex a, ulong count) => new(a.Value + count);

    /// <summary>How many entries lie after <paramref name="b"/> up to and including <paramref name="a"/>.</summary>
    public static ulong operator -(LogIndex a, LogIndex b) => a.Value - b.Value;

    public static bool operator <(LogIndex a, LogIndex b) => a.Value < b.Value;

    public static bool operator >(LogIndex a, LogIndex b) => a.Value > b.Value;

    public static bool operator <=(LogIndex a, LogIndex b) => a.Value <= b.Value;

    public static bool operator >=(LogIndex a, LogIndex b) => a.Value >= b.Value;

    public override string ToString() => Value.ToString();
}

/// <summary>
/// One replica of one partition. A node gets a new id each time it is given the partition, so that messages for an earlier replica are recognised.
/// </summary>
/// <remarks>
/// The three replicas of a new cluster have the ids 1, 2 and 3. Every later id says at which place in the partition's log the replica was added. So a
/// greater id is a later replica, and no id is given twice.
/// </remarks>
internal readonly record struct ReplicaId(ulong Value) : IComparable<ReplicaId>
{
    public static readonly ReplicaId None;

    private const ulong InitialMembers = 3;

    public bool IsNone => Value == 0;

    public bool IsSeed => Value <= InitialMembers;

    /// <summary>The replica that is added by the log entry at this index.</summary>
    public static ReplicaId AddedAt(LogIndex index) => new(index.Value + InitialMembers);

    /// <summary>The entry that has added this replica, or 0 for an initial one.</summary>
    internal LogIndex AddedIndex => new(Math.Max(Value, InitialMembers) - InitialMembers);

    public int CompareTo(ReplicaId other) => Value.CompareTo(other.Value);

    public override string ToString() => $"r{Value}";
}

/// <summary>
/// A log sequence number of the node's write-ahead log. Each record has one, and they strictly increase during the life of the data directory. 0
/// means "nothing".
/// </summary>
internal readonly record struct Lsn(ulong Value) : IComparable<Lsn>
{
    public static readonly Lsn Zero;

    public int CompareTo(Lsn other) => Value.CompareTo(other.Value);

    public static bool operator <(Lsn a, Lsn b) => a.Value < b.Value;

    public static bool operator >(Lsn a, Lsn b) => a.Value > b.Value;

    public static bool operator <=(Lsn a, Lsn b) => a.Value <= b.Value;

    public static bool operator >=(Lsn a, Lsn b) => a.Value >= b.Value;

    public override string ToString() => Value.ToString();
}
