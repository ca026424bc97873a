using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The newest usable restore point on a node's host.
/// <code>
/// u64 time, u64 age, u8 flags (1 not consistent, 2 the host has increments, 4 exempt, 16 times its rank),
/// string problem, string advice
/// </code>
/// </summary>
/// <param name="TimeMs">Its time since the Unix epoch, or 0 if there is none.</param>
/// <param name="AgeMs">Its age by the clock of that host.</param>
internal sealed record BackupReport(ulong TimeMs, ulong AgeMs, bool IsInconsistent, bool HasIncrements)
{
    private const byte InconsistentFlag = 1;
    private const byte IncrementsFlag = 2;
    private const byte ExemptFlag = 4;
    private const int RankShift = 4;

    public static BackupReport None { get; } = new(0, 0, false, false);

    /// <summary>What is wrong with the host's snapshot directory, as a clause. Empty if nothing is.</summary>
    public string Problem { get; init; } = "";

    /// <summary>What to do about the problem, as sentences.</summary>
    public string Advice { get; init; } = "";

    /// <summary>Whether the node expects no backups on its host: in `kvd dev`, or with node.snapshots = none.</summary>
    public bool IsExempt { get; init; }

    public SaverRank Rank { get; init; }

    /// <summary>Null if the host does not copy its backups. It has a place of its own in the status.</summary>
    public CopyReport? Copy { get; init; }

    public void Encode(ref WireWriter writer)
    {
        writer.UInt64(TimeMs);
        writer.UInt64(AgeMs);
        var flags = (IsInconsistent ? InconsistentFlag : 0) | (HasIncrements ? IncrementsFlag : 0);
        writer.UInt8((byte)(flags | (IsExempt ? ExemptFlag : 0) | ((int)Rank << RankShift)));
        writer.String(Problem);
        writer.String(Advice);
    }

    public static BackupReport Decode(ref WireReader reader)
    {
        var (timeMs, ageMs, flags) = (reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt8());
        return new(timeMs, ageMs, (flags & InconsistentFlag) != 0, (flags & IncrementsFlag) != 0)
        {
            IsExempt = (flags & ExemptFlag) != 0,
            Rank = (SaverRank)(flags >> RankShift),
            Problem = reader.ReadString(),
            Advice = reader.ReadString(),
        };
    }
}
