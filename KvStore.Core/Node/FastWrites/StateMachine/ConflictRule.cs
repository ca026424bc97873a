using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>
/// Resolves a conflict between a detached write and the record of its key, first by version, then by timestamp. A write that went through a leader beats a
/// detached write whose node had not seen it. Otherwise the later write wins.
/// </summary>
internal static class ConflictRule
{
    /// <summary>Returns why a detached write loses, or <see cref="ConflictReason.None"/> if it wins.</summary>
    /// <param name="record">Null if the key has no record. The store hides records below the GC horizon (<see cref="RecordInfo.IsGone"/>).</param>
    /// <param name="write">The time and the node of the detached write.</param>
    /// <param name="seen">The last entry that its author may have known.</param>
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
