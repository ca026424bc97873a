using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The last successful copy of a host's backups to a remote.
/// <code>
/// u8 flags (1 the host copies its backups, 2 the last attempt has failed), u64 time, u64 age
/// </code>
/// </summary>
/// <param name="TimeMs">When it began, since the Unix epoch, or 0 if there is none.</param>
internal sealed record CopyReport(ulong TimeMs, ulong AgeMs, bool HasFailed)
{
    private const byte CopiesFlag = 1;
    private const byte FailedFlag = 2;

    /// <param name="report">Null if the host does not copy its backups.</param>
    public static void Encode(ref WireWriter writer, CopyReport? report)
    {
        writer.UInt8((byte)(report is null ? 0 : CopiesFlag | (report.HasFailed ? FailedFlag : 0)));
        writer.UInt64(report?.TimeMs ?? 0);
        writer.UInt64(report?.AgeMs ?? 0);
    }

    public static CopyReport? Decode(ref WireReader reader)
    {
        var (flags, timeMs, ageMs) = (reader.ReadUInt8(), reader.ReadUInt64(), reader.ReadUInt64());
        return (flags & CopiesFlag) == 0 ? null : new(timeMs, ageMs, (flags & FailedFlag) != 0);
    }
}
