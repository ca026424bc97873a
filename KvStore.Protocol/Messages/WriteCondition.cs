using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What must be true of the current record, so that a strong write takes effect.</summary>
public enum ConditionKind : byte
{
    None = 0,

    /// <summary>There is no record.</summary>
    IfAbsent = 1,

    /// <summary>The record has this version. Its timestamp does not matter.</summary>
    IfVersion = 2,

    /// <summary>The record has this revision.</summary>
    IfRevision = 3,

    /// <summary>There is a record.</summary>
    IfPresent = 4,
}

/// <summary>The condition of a strong write (compare-and-swap). Its operand on the wire is nothing, u64 term + u64 index, or a revision.</summary>
public readonly record struct WriteCondition(ConditionKind Kind, WireRevision Revision)
{
    public static readonly WriteCondition None;

    /// <summary>The key must have no record.</summary>
    public static WriteCondition IfAbsent => new(ConditionKind.IfAbsent, WireRevision.None);

    /// <summary>The key must have a record.</summary>
    public static WriteCondition IfPresent => new(ConditionKind.IfPresent, WireRevision.None);

    /// <summary>The record must have this version, whatever its timestamp.</summary>
    public static WriteCondition IfVersion(ulong term, ulong index) => new(ConditionKind.IfVersion, new WireRevision(term, index, 0, 0));

    /// <summary>The record must have this revision, as a read or a write returned it.</summary>
    public static WriteCondition IfRevision(WireRevision revision) => new(ConditionKind.IfRevision, revision);

    /// <summary>0 for unknown kinds.</summary>
    internal static int OperandBytes(ConditionKind kind) => kind switch
    {
        ConditionKind.IfVersion => 16,
        ConditionKind.IfRevision => WireRevision.Size,
        _ => 0,
    };

    internal static WriteCondition Read(ConditionKind kind, ref WireReader reader) => kind switch
    {
        ConditionKind.None => None,
        ConditionKind.IfAbsent => IfAbsent,
        ConditionKind.IfPresent => IfPresent,
        ConditionKind.IfVersion => IfVersion(reader.ReadUInt64(), reader.ReadUInt64()),
        ConditionKind.IfRevision => IfRevision(WireRevision.Read(ref reader)),
        _ => throw new WireException(WireError.Malformed, $"{(byte)kind} is not a condition"),
    };

    internal void Write(ref WireWriter writer)
    {
        if (Kind == ConditionKind.IfRevision) Revision.Write(ref writer);
        if (Kind != ConditionKind.IfVersion) return;
        writer.UInt64(Revision.Term);
        writer.UInt64(Revision.Index);
    }
}
