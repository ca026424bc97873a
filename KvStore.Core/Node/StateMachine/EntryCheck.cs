namespace KvStore.Core.Node.StateMachine;

/// <summary>Decides whether an entry from another node may enter the log, and whether this release can apply an entry of the log.</summary>
internal static class EntryCheck
{
    private const int KnownFlags =
        EntryHeader.FastFlag | EntryHeader.IdFlag | EntryHeader.SystemFlag | EntryHeader.LocksFlag;

    /// <summary>
    /// Whether the payload has a header, and then exactly what its kind needs. Other payloads never enter the log, because they could not be applied,
    /// and would stop this node at every start.
    /// </summary>
    /// <remarks>An entry that this release does not know may enter the log. A newer release will apply it from there.</remarks>
    public static bool IsWellFormed(ReadOnlySpan<byte> payload)
    {
        if (payload.Length < EntryHeader.Size) return false;
        if (EntryKinds.Find(payload) is not { } handler || UnknownFlagsOf(payload) != 0) return true;
        return (!EntryHeader.MarksId(payload) || handler.AllowsId) && handler.IsWellFormed(payload);
    }

    /// <summary>
    /// Names the part of a well-formed entry that this release does not know, or returns null. A replica must not skip such an entry, because replicas of
    /// different releases would silently diverge.
    /// </summary>
    public static string? UnknownOf(ReadOnlySpan<byte> payload) =>
        EntryKinds.Find(payload) is not { } handler ? $"log entry kind {payload[0]}"
        : UnknownFlagsOf(payload) is not 0 and var flags ? $"log entry flag {flags}"
        : handler.UnknownOf(payload);

    private static int UnknownFlagsOf(ReadOnlySpan<byte> payload) => payload[1] & ~KnownFlags;
}
