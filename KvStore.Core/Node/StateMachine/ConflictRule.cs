using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// Decides between a detached write and the record of its key: version, then timestamp. A write that went through a primary beats a detached write
/// whose node had not seen it. Otherwise the latest one wins.
/// </summary>
internal static class ConflictRule
{
    /// <summary>Says why a detached write loses. <see cref="ConflictReason.None"/> = it wins.</summary>
    /// <param name="record">Null if there is none. The storage shows none that is gone (<see cref="RecordInfo.IsGone"/>).</param>
    /// <param name="write">The time and the node of the detached write.</param>
    /// <param name="seen">The last entry that its author may have known.</param>
    /// <param name="gcHorizon">Of the partition.</param>
    /// <remarks>
    /// A node has shown its own fast writes from the start, whether they were committed or not. So a write that replaces one knows it, whatever
    /// <paramref name="seen"/> says. Strong writes are only shown when they are applied.
    /// </remarks>
    public static ConflictReason Judge(in RecordInfo? record, HybridTimestamp write, LogIndex seen, LogIndex gcHorizon)
    {
        if (record is not { } other) return gcHorizon <= seen ? ConflictReason.None : ConflictReason.BelowFloor;
        var isKnown = other.Base <= seen || (other.IsFast && other.Revision.Timestamp.Node == write.Node);
        if (!isKnown) return ConflictReason.Superseded;
        return write > other.Revision.Timestamp ? ConflictReason.None : ConflictReason.LaterWrite;
    }

    /// <summary>
    /// Whether the journal must keep a record if this write replaces it: another cut-off node wrote it, and the author of this write cannot have known.
    /// </summary>
    public static bool IsRival(in RecordInfo record, in MergeHead write) =>
        record.IsMerged && record.Revision.Timestamp.Node != write.Node && record.Revision.Version.Index > write.Seen;
}
