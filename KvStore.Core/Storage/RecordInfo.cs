using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>What a record has in addition to its value.</summary>
/// <param name="Revision">Version and timestamp of the write; stored, never derived from the position in the log.</param>
/// <param name="ExpiresAtMs">Milliseconds since the Unix epoch from which the record counts as absent; 0 for never.</param>
/// <param name="IsTombstone">The key was deleted; there is no value.</param>
internal readonly record struct RecordInfo(Revision Revision, long ExpiresAtMs, bool IsTombstone)
{
    /// <summary>The node of the timestamp acknowledged the write alone, and showed it from then on.</summary>
    public bool IsFast { get; init; }

    /// <summary>The lease whose end deletes the record, or 0.</summary>
    public ulong Lease { get; init; }

    public KeyRevisions Revisions { get; init; }

    /// <summary>The write came into the log long after it was acknowledged, by a merge.</summary>
    public bool IsMerged { get; private init; }

    /// <summary>The index of the key's last write that a primary put into the log itself. For a merged record that is the write beneath it.</summary>
    public LogIndex Base => IsMerged ? Beneath : Revision.Version.Index;

    private LogIndex Beneath { get; init; }

    /// <summary>It is deleted, or will expire.</summary>
    public bool IsPerishable => IsTombstone || ExpiresAtMs != 0;

    /// <summary>Whether it counts as absent at a time (ms since the Unix epoch), because it was deleted or has expired.</summary>
    public bool IsDead(long nowMs) => IsTombstone || (ExpiresAtMs != 0 && ExpiresAtMs <= nowMs);

    /// <summary>
    /// Whether it counts as if it had never been there, because it is dead at or below the GC horizon. Some replicas have dropped it already, and all must
    /// decide alike.
    /// </summary>
    /// <param name="index">The entry that wrote it.</param>
    /// <param name="gcHorizon">The GC horizon of the partition.</param>
    /// <param name="nowMs">Log time, in ms since the Unix epoch.</param>
    public bool IsGone(LogIndex index, LogIndex gcHorizon, long nowMs) => index <= gcHorizon && IsDead(nowMs);

    /// <summary>The same record, written by a merge.</summary>
    /// <param name="beneath">The <see cref="Base"/> of the record that it replaces; the GC horizon if there was none.</param>
    public RecordInfo MergedOver(LogIndex beneath) => this with { IsFast = true, IsMerged = true, Beneath = beneath };
}
